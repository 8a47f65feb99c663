"""A child inherits no lock of the client's threads, and a fork harms neither side."""
# promise:one-believer

import contextlib
import json
import os
import socket
import subprocess
import sys
import threading
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from typing import Any

import pytest
from forked import forked
from rig.overlap import overlap
from server import HERE, Server, run_program

import tenure

IMPORTS = """
import sys, tenure
session, before = tenure.sync.open(), set(sys.modules)
session.hold("imports").release()
print(set(sys.modules) - before)
"""
SLOW_HOOK = """
import os, time
os.register_at_fork(before=lambda: time.sleep(4))  # It runs after the client's hook.
import tenure, warnings
warnings.simplefilter("ignore")
with tenure.sync.open().hold("slow-hook", ttl=3) as guard:
    os.fork() or os._exit(0)
"""
NESTED = """
import os, signal
forks = [lambda: os.fork() or os._exit(0)]
# Like a signal handler, it forks while the client's hooks are preparing another fork.
os.register_at_fork(before=lambda: forks and forks.pop()())
import tenure
os.fork() or os._exit(0)
print(signal.pthread_sigmask(signal.SIG_BLOCK, ()))
"""

pytestmark = pytest.mark.filterwarnings("ignore:This process .* is multi-threaded")


@pytest.fixture(scope="module")
def secured() -> Iterator[dict[str, str]]:
    """The variables for a server with TLS and a host name."""
    with contextlib.ExitStack() as stack:
        server = Server(stack, secured=True)
        yield {
            "TENURE_ENDPOINTS": f"https://{server.address}".replace("127.0.0.1", "localhost"),
            "TENURE_CA": server.path("ca/client.crt"),
            "TENURE_CERT": server.path("operator/admin.crt"),
            "TENURE_KEY": server.path("operator/admin.key"),
        }


@overlap(3)
@pytest.mark.parametrize(
    ("place", "api"),
    [
        ("lookup", "sync"),
        ("certificates", "sync"),
        ("handshake", "sync"),
        ("lookup", "asyncio"),
        ("handshake", "thread"),
    ],
)
def test_child_inherits_no_lock(secured: dict[str, str], place: str, api: str) -> None:
    assert run_program(HERE / "locked_fork.py", place, api, **secured) == (0, "False\n")


@overlap()
def test_connection_imports_nothing(secured: dict[str, str]) -> None:
    assert run_program("-c", IMPORTS, **secured) == (0, "set()\n")


def test_lazy_imports_postpone_no_hook() -> None:
    program = "import sys, tenure; tenure.lease_name; print('tenure.service.ending' in sys.modules)"
    assert run_program("-X", "lazy_imports=all", "-c", program) == (0, "True\n")


@overlap()
def test_slow_fork_costs_no_lease(secured: dict[str, str]) -> None:
    assert run_program("-c", SLOW_HOOK, **secured) == (0, "")


@overlap()
def test_nested_fork_leaves_sigterm_unblocked() -> None:
    assert run_program("-c", NESTED) == (0, "set()\n")


def test_forks_beside_a_hung_lookup_cost_no_lease(
    stack: contextlib.ExitStack, monkeypatch: pytest.MonkeyPatch
) -> None:
    server = Server(stack)
    session = stack.enter_context(tenure.sync.connect(server.address))
    guard = session.hold("a", ttl=3)
    is_hung, resume, look_up = threading.Event(), threading.Event(), socket.getaddrinfo

    def hang(host: str, *args: Any, **options: Any) -> Any:
        if host == "localhost":
            is_hung.set()
            resume.wait()
        return look_up(host, *args, **options)

    def keep_forking(_: int) -> None:
        while guard.is_held() and guard.held_for() < 4:
            assert forked(guard.is_held) is False

    monkeypatch.setattr(socket, "getaddrinfo", hang)
    threads = stack.enter_context(ThreadPoolExecutor(3))
    endpoint = server.address.replace("127.0.0.1", "localhost")
    other = stack.enter_context(contextlib.closing(tenure.sync.open(endpoint)))
    stack.callback(resume.set)
    threads.submit(other.get, "a")
    assert is_hung.wait(30)
    list(threads.map(keep_forking, range(2)))
    assert guard.is_held()


def test_session_thread_may_fork(stack: contextlib.ExitStack) -> None:
    session = stack.enter_context(tenure.sync.connect(Server(stack).address))

    async def fork() -> Any:
        return forked(lambda: "child")

    assert session._runner.call(fork) == "child"


@pytest.mark.slow
def test_no_worker_of_2000_hangs(secured: dict[str, str]) -> None:
    command = [sys.executable, "-W", "ignore", str(HERE / "preload.py"), "2000"]
    output = subprocess.check_output(command, env=os.environ | secured, timeout=1_800)
    assert json.loads(output).keys() == {"0"}, output
