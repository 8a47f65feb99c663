"""`sys.exit` and SIGTERM in a scheduled job: with asyncio, in the main thread, and in another."""

import contextlib
import os
import subprocess
import sys
from collections.abc import Callable, Iterator
from typing import Any

import pytest
from server import HERE

from tenure import testing

SUCCEEDED = ("succeeded", None)
TERMINATED = ("terminated", "shutdown")
FLAG_HANDLER = "signal.signal(signal.SIGTERM, lambda *_: None)"

Run = Callable[..., list[Any]]

each_api = pytest.mark.parametrize("api", ["asyncio", "main", "thread"])


@pytest.fixture(scope="module")
def server() -> Iterator[testing.Server]:
    with testing.Server() as started:
        yield started


@pytest.fixture
def run(server: testing.Server, stack: contextlib.ExitStack, request: pytest.FixtureRequest) -> Run:
    """Fires scheduler.py for each step. Returns each run's end, and then the exit code."""
    name = request.node.name

    def call(api: str, *steps: str, finish_within: float = 0, setup: str = "") -> list[Any]:
        command = [sys.executable, f"{HERE}/scheduler.py", name, api, str(finish_within), *steps]
        variables = os.environ | {"TENURE_ENDPOINTS": server.endpoint, "SETUP": setup}
        process = stack.enter_context(subprocess.Popen(command, env=variables))
        stack.callback(process.kill)
        runs = [server.fire(name) for _ in steps]
        return [*((one.state, one.reason) for one in runs), process.wait(30)]

    return call


@pytest.mark.parametrize("api", ["asyncio", "main"])
def test_only_a_failing_exit_ends_the_program(
    run: Run, api: str, capfd: pytest.CaptureFixture[str]
) -> None:
    assert run(api, "sys.exit(0)", "sys.exit(7)") == [SUCCEEDED, ("failed", "sys.exit(7)"), 7]
    assert "failed for" in capfd.readouterr().err


def test_exit_in_another_thread_ends_only_the_run(run: Run) -> None:
    replaced = "try: sys.exit(2)\nexcept SystemExit: raise KeyError"
    ends = run("thread", "sys.exit(0)", "sys.exit(3)", replaced, "terminate(); stay(guard, 300)")
    assert ends == [SUCCEEDED, ("failed", "sys.exit(3)"), ("failed", "KeyError"), TERMINATED, 143]


@pytest.mark.parametrize(
    ("setup", "step"),
    [
        ("signal.signal(signal.SIGHUP, lambda *_: sys.exit())", "signal.raise_signal(1)"),
        (FLAG_HANDLER, "signal.raise_signal(15); sys.exit()"),
        ("", f"{FLAG_HANDLER}; signal.raise_signal(15); sys.exit()"),
        (
            "import gevent.monkey; gevent.monkey.patch_all(); gevent.signal_handler(1, sys.exit)",
            "signal.raise_signal(1); time.sleep(300)",
        ),
    ],
    ids=["handler", "flag", "late-flag", "gevent"],
)
def test_exit_for_a_signal_ends_the_program(run: Run, setup: str, step: str) -> None:
    (state, _), code = run("main", step, setup=setup)
    assert (state, code) == ("terminated", 0)


def test_forked_child_and_closing_job_keep_their_exit_codes(run: Run) -> None:
    fork = "os.fork() or sys.exit(5); assert os.wait()[1] == 5 << 8"
    ends = run("main", fork, "session.close(); sys.exit(7)", finish_within=300)
    assert ends == [SUCCEEDED, ("terminated", "sys.exit(7)"), 7]


def test_thread_needs_done_if_the_program_handles_sigterm(run: Run) -> None:
    setup = "signal.signal(signal.SIGTERM, lambda *_: sys.exit(9))"
    steps = ("sys.exit()", "guard.done(); sys.exit()", "terminate(); stay(guard, 300)")
    assert run("thread", *steps, setup=setup) == [
        ("failed", "sys.exit(0)"),
        SUCCEEDED,
        TERMINATED,
        9,
    ]


@each_api
def test_job_finishes_after_sigterm(run: Run, api: str) -> None:
    # At the main thread's exit, a close would otherwise wait only 3 s for another thread.
    step = f"terminate(); stay(guard, {4 if api == 'thread' else 0.5})"
    if api != "asyncio":
        step += "; session.hold(name + '/lock').release()"
    setup = "tenure.sync.shutdown.GRACE_SECONDS = 0.1"
    assert run(api, step, finish_within=300, setup=setup) == [SUCCEEDED, 143]


@each_api
def test_job_is_cancelled_after_finish_within(run: Run, api: str) -> None:
    assert run(api, "terminate(); stay(guard, 300)", finish_within=0.1) == [TERMINATED, 143]
