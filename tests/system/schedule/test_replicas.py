"""`tenure run --repeat` and a program in each language share one job, in real time."""

import contextlib
import os
import signal
import subprocess
import sys
import time
from collections.abc import Callable
from pathlib import Path

import pytest
from rig import ROOT, TENURE_BIN, WAIT_SECONDS_MAX, Member, Process, new_folder, run, until
from rig.builds import BUILDS

from .cluster import Cluster
from .judge import Run, check_completeness
from .schedule import FAILURE, JOB, SUCCESS, Journal

NAME = "minutely"
CRON = "* * * * *"
MAX_SECONDS = 5
ARGUMENTS = [NAME, CRON, "UTC", str(MAX_SECONDS)]
FLAGS = ["--repeat", f"--cron={CRON}", "--zone=UTC", "--ttl=5s", f"--max-time={MAX_SECONDS}s"]
PROGRAMS = {
    "command": [TENURE_BIN, "run", *FLAGS, NAME, "--"],
    "rust": [f"{Path(TENURE_BIN).parent}/examples/scheduled", *ARGUMENTS],
    "python": [sys.executable, str(Path(__file__).with_name("scheduled.py")), *ARGUMENTS],
    "go": [f"{ROOT}/target/go/bin/scheduled", *ARGUMENTS],
    "node": ["node", f"{ROOT}/clients/node/build/replica.js", *ARGUMENTS],
}
#: In the journal, a run's number is its pid, and its own clock says which occurrence is due.
WORK = ["sh", "-c", 'exec env JOB_CALLER=$$ JOB_DUE=$(date -u +%FT%R) TENURE_TOKEN= "$@"', "sh"]

pytestmark = [*BUILDS["go"], *BUILDS["node"]]


class Fleet:
    """One replica of each program. Every read of the journal checks it for overlaps and repeats."""

    def __init__(self, stack: contextlib.ExitStack, cluster: Cluster) -> None:
        self.journal = Journal(stack)
        folder = self.journal.folder
        self.replicas = {name: Process(stack, folder / f"{name}.log") for name in PROGRAMS}
        self._variables = {"TENURE_ENDPOINTS": cluster.endpoints, "JOB_FOLDER": str(folder)}
        #: How many runs `next_run` has returned.
        self._seen = 0

    def start(self, *names: str) -> None:
        for name in names:
            variables = self._variables | {"TENURE_HOLDER": name}
            self.replicas[name].spawn([*PROGRAMS[name], *WORK, *JOB], variables)

    def stop(self, name: str) -> None:
        assert self.replicas[name].is_running, f"{name} has exited"
        assert self.replicas[name].stop() == (128 + signal.SIGTERM if name == "python" else 0), name

    def next_run(self) -> Run:
        found = until("the next run", lambda: self.journal.runs()[self._seen :])[0]
        self._seen += 1
        return found

    def crash(self, job: Run) -> None:
        self.replicas[job.holder].kill()
        with contextlib.suppress(ProcessLookupError):  # The command's guardian may be faster.
            os.kill(job.caller, signal.SIGKILL)

    def deploy(self, job: Run) -> None:
        self.stop(job.holder)

    def hang(self, job: Run) -> None:
        until("the time limit", lambda: not Path(f"/proc/{job.caller}").exists(), 3 * MAX_SECONDS)
        assert time.time() - job.started_at_ms / 1_000 > MAX_SECONDS / 2, f"ended early: {job}"

    def fail(self, job: Run) -> None:
        self.journal.order(job.caller, FAILURE)

    def strike_each(self, fault: Callable[[Run], None]) -> None:
        """Each replica in turn takes over the next occurrence, and suffers the fault."""
        holders = []
        for _ in PROGRAMS:
            job = self.next_run()
            holders.append(job.holder)
            fault(job)
        assert sorted(holders) == sorted(PROGRAMS)

    def catch_up(self, name: str) -> None:
        """A new process of this program runs the open occurrence, and succeeds."""
        self.replicas[name].stop()
        self.start(name)
        job = self.next_run()
        assert job.holder == name
        self.journal.order(job.caller, SUCCESS)


def wait_for_clock(seconds: float) -> None:
    until("the wall clock", lambda: time.time() >= seconds)


@pytest.mark.exclusive
@pytest.mark.namespaces
def test_each_occurrence_succeeds_once(stack: contextlib.ExitStack) -> None:
    cluster = Cluster(stack)
    fleet = Fleet(stack, cluster)
    until("enough time to start", lambda: time.time() % 60 < 50)
    minutes = [(time.time() // 60 + n) * 60 for n in range(1, 6)]
    fleet.start(*PROGRAMS)

    for fault, successor in [(fleet.crash, "rust"), (fleet.deploy, "go")]:
        fleet.strike_each(fault)
        fleet.catch_up(successor)
        fleet.start(*PROGRAMS.keys() - {successor})

    fleet.strike_each(fleet.hang)
    fleet.catch_up("node")

    wait_for_clock(minutes[3] - 3)
    cluster.kill()
    wait_for_clock(minutes[3] + 12)
    cluster.start()
    fleet.strike_each(fleet.fail)
    fleet.catch_up("python")

    # Without a fault, the waiters skip the occurrence.
    job = fleet.next_run()
    until("four waiters", lambda: cluster.waiters(NAME) == len(PROGRAMS) - 1)
    fleet.journal.order(job.caller, SUCCESS)
    wait_for_clock(minutes[4] + 10)
    for name in PROGRAMS:
        fleet.stop(name)

    keys = [time.strftime("%Y-%m-%dT%H:%M", time.gmtime(minute)) for minute in minutes]
    check_completeness(fleet.journal.runs(), keys, at_most_once=False)
    states = []
    for state in ("lost", "terminated", "timed_out", "failed"):
        states += [state] * len(PROGRAMS) + ["succeeded"]
    reported = [attempt["state"] for attempt in reversed(cluster.job(NAME)["attempts"])]
    assert reported == [*states, "succeeded"]


@pytest.mark.parametrize("program", PROGRAMS)
def test_version_9_refuses_a_schedule(stack: contextlib.ExitStack, program: str) -> None:
    folder = new_folder(stack)
    run("tar", "-xzf", ROOT / "tests/released/data/9/single.tar.gz", cwd=folder)
    token = (folder / "admin.token").read_text().strip()
    member = Member(stack, folder, ["--config=tenure.toml"], token=token)
    member.restart()
    done = subprocess.run(
        [*PROGRAMS[program], "echo", "ran"],
        env=os.environ | {"TENURE_ENDPOINTS": member.address, "TENURE_TOKEN": token},
        capture_output=True,
        text=True,
        timeout=WAIT_SECONDS_MAX,
        check=False,
    )
    assert (done.returncode, done.stdout) == (1, ""), done.stderr
    assert "version 10" in done.stderr
    assert "upgrade" in done.stderr
