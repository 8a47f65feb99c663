"""`tenure run --repeat` and a program in each language share one job, in real time."""

import contextlib
import os
import signal
import subprocess
import time
from collections.abc import Callable
from pathlib import Path

import pytest
from rig import ROOT, WAIT_SECONDS_MAX, Member, new_folder, run, until
from rig.builds import BUILDS

from .cluster import Cluster
from .fleet import CRON, NAME, Fleet
from .judge import Run, check_completeness
from .nightly import wait_for_clock
from .programs import PACED, PROGRAMS
from .schedule import FAILURE, SUCCESS

MAX_SECONDS = 5
UNPACED = [name for name in PROGRAMS if name not in PACED]

pytestmark = [*BUILDS["go"], *BUILDS["node"]]


class FaultyFleet(Fleet):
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

    def strike_each(self, fault: Callable[[Run], None], names: list[str]) -> None:
        """These replicas start. Each in turn takes over the occurrence, and suffers the fault."""
        self.start(*names)
        holders = []
        for _ in names:
            job = self.next_run()
            holders.append(job.holder)
            fault(job)
        assert sorted(holders) == sorted(names)

    def catch_up(self, name: str) -> None:
        """A new process of this program runs the open occurrence, succeeds, and stops."""
        self.start(name)
        job = self.next_run()
        assert job.holder == name
        self.journal.order(job.caller, SUCCESS)
        self._cluster.wait_for_end(NAME, job)
        self.stop(name)


@pytest.mark.exclusive
@pytest.mark.namespaces
def test_each_occurrence_succeeds_once(stack: contextlib.ExitStack) -> None:
    cluster = Cluster(stack)
    fleet = FaultyFleet(stack, cluster, PROGRAMS)
    until("enough time to start", lambda: time.time() % 60 < 50)
    minutes = [(time.time() // 60 + n) * 60 for n in range(1, 6)]

    for fault, successor in [(fleet.crash, "rust"), (fleet.deploy, "go")]:
        fleet.strike_each(fault, list(PROGRAMS))
        fleet.catch_up(successor)

    fleet.max_seconds = MAX_SECONDS
    for fault, successor in [(fleet.hang, "node"), (fleet.fail, "python")]:
        # The paced replicas go first, because the others would use up their attempts.
        for names in [*([name] for name in PACED), UNPACED]:
            fleet.strike_each(fault, names)
            cluster.wait_for_end(NAME, fleet.journal.runs()[-1])
            fleet.stop(*names)
        fleet.catch_up(successor)

    # All replicas outlast an outage at the scheduled time. After a success, the waiters skip it.
    fleet.max_seconds = 60
    fleet.start(*PROGRAMS)
    wait_for_clock(minutes[4] - 3)
    cluster.kill()
    wait_for_clock(minutes[4] + 12)
    cluster.start()
    fleet.journal.order(fleet.next_contested_run().caller, SUCCESS)
    wait_for_clock(time.time() + 10)
    fleet.stop(*PROGRAMS)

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
        [*PROGRAMS[program], NAME, CRON, "UTC", str(MAX_SECONDS), "echo", "ran"],
        env=os.environ | {"TENURE_ENDPOINTS": member.address, "TENURE_TOKEN": token},
        capture_output=True,
        text=True,
        timeout=WAIT_SECONDS_MAX,
        check=False,
    )
    assert (done.returncode, done.stdout) == (1, ""), done.stderr
    assert "version 10" in done.stderr
    assert "upgrade" in done.stderr
