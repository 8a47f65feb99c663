"""Blocking work that does not stop: its process, and its children."""

import contextlib
import os
import signal
import subprocess
import sys

import psutil
import pytest
from rig import until
from server import HERE, Server

STUCK = "time.sleep(300)"
#: Prints the id of a grandchild that ignores SIGTERM, and reports that signal.
STUBBORN = (
    "subprocess.run(['sh', '-c', '''sh -c 'trap \"echo term\" TERM; echo $$; "
    "while :; do sleep 0.1; done' 2>&-; true'''])"
)
UNHEALTHY = """
while service.health().healthy:
    time.sleep(0.05)
time.sleep(1)
print(service.health().reason, flush=True)
time.sleep(300)
"""


@pytest.fixture(scope="module")
def server():
    with contextlib.ExitStack() as stack:
        yield Server(stack)


class Program:
    """A process of stuck_work.py whose work has begun."""

    def __init__(self, stack, server, kind, statement, setup=""):
        self.server, name = server, os.urandom(4).hex()
        self.process = subprocess.Popen(
            [sys.executable, HERE / "stuck_work.py", name, kind, statement],
            env=os.environ | {"TENURE_ENDPOINTS": server.address, "SETUP": setup},
            stdout=subprocess.PIPE,
            stderr=subprocess.PIPE,
            text=True,
            process_group=0,
        )
        stack.enter_context(self.process)
        stack.callback(self._kill)
        if kind == "job":
            job = {"name": f"{name}/a"}
            until("the job", lambda: server.http("POST", "/v1/jobs/run", job)[0] == 200)
        self.lease, self.token = self.read().split()

    def read(self):
        return self.process.stdout.readline().strip()

    def revoke(self, now=False):
        self.server.ask("/v1/revoke", {"name": self.lease, "token": self.token, "now": now})

    def is_granted(self):
        held = self.server.ask(f"/v1/leases/default/{self.lease}").get("held", {})
        return held.get("token") == self.token

    def _kill(self):
        with contextlib.suppress(ProcessLookupError):
            os.killpg(self.process.pid, signal.SIGKILL)


@pytest.fixture
def start(server):
    with contextlib.ExitStack() as stack:
        yield lambda *arguments, **options: Program(stack, server, *arguments, **options)


def is_running(pid):
    try:
        return psutil.Process(pid).status() != psutil.STATUS_ZOMBIE
    except psutil.NoSuchProcess:
        return False


@pytest.mark.parametrize("kind", ["leader", "job", "shard"])
def test_work_that_outlives_its_lease_ends_the_process(start, kind):
    program = start(kind, STUCK)
    program.revoke()
    assert program.process.wait(60) == 70
    errors = program.process.stderr.read()
    assert program.lease in errors and "stuck_work.py" in errors, errors


@pytest.mark.parametrize(
    ("kind", "setup"),
    [
        ("lock", ""),
        ("leader", "options['exit_if_stuck'] = False"),
        ("leader", "sys.monitoring.use_tool_id(sys.monitoring.DEBUGGER_ID, 'pdb')"),
    ],
    ids=["lock", "option", "debugger"],
)
def test_process_may_stay_and_is_then_unhealthy(start, kind, setup):
    program = start(kind, UNHEALTHY, setup)
    program.revoke(now=True)
    assert "still runs after the loss" in program.read()


def test_paused_work_gets_time_to_stop(start):
    program = start("leader", "guard.sleep(300)")
    program.process.send_signal(signal.SIGSTOP)
    until("the expiry", lambda: not program.is_granted())
    program.process.send_signal(signal.SIGCONT)
    assert program.read().startswith(program.lease), "the leader has not returned"


def test_work_that_waits_for_a_release_in_an_outage_does_not_end_the_process(stack):
    statement = """
try:
    with service.lock("inner", timeout=30):
        print("locked", flush=True)
        guard.sleep(300)
finally:
    print("stopped", flush=True)
"""
    server = Server(stack)
    program = Program(stack, server, "leader", statement)
    assert program.read() == "locked"
    server.kill()
    assert program.read() == "stopped"


def test_pool_of_the_program_survives_the_stop_of_its_first_user(start):
    statement = """
from concurrent.futures import ProcessPoolExecutor
with ProcessPoolExecutor(1) as pool:
    print(pool.submit(str, "began").result(), flush=True)
    while guard.is_held():
        time.sleep(0.01)
    time.sleep(0.2)
    print(pool.submit(str, "works").result(), flush=True)
"""
    program = start("job", statement)
    assert program.read() == "began"
    program.process.terminate()
    assert program.read() == "works"


def test_second_ctrl_c_ends_the_wait_for_a_job(start):
    setup = "import signal; signal.signal(2, signal.default_int_handler); finish_within = 300"
    statement = """
while not service._replica().is_stopping:
    time.sleep(0.01)
print("stopping", flush=True)
time.sleep(300)
"""
    program = start("job", statement, setup)
    program.process.send_signal(signal.SIGINT)
    assert program.read() == "stopping"
    program.process.send_signal(signal.SIGINT)
    assert program.process.wait(60) == -signal.SIGINT


def test_children_are_killed_before_the_loss_and_the_process_stays(start):
    program = start("leader", STUBBORN)
    child = int(program.read())
    program.revoke()
    assert program.read() == "term"
    assert program.read().startswith(program.lease), "the leader has not returned"
    assert not is_running(child)


def test_children_of_a_job_do_not_outlast_a_shutdown(start):
    program = start("job", STUBBORN)
    child = int(program.read())
    program.process.terminate()
    assert program.read() == "term"
    assert program.is_granted()
    assert program.process.wait(60) == 0
    assert not is_running(child)
    [job] = program.server.ask(f"/v1/jobs/records?name={program.lease}")["jobs"]
    assert [attempt["state"] for attempt in job["attempts"]] == ["terminated"]
