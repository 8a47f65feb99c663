"""`tenure run --repeat` and a program in each language share one job, in real time."""
# promise:one-run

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
from rig.overlap import overlap

from .cluster import Cluster
from .fast_forward import key_of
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


def next_minute() -> float:
    """Waits until replicas have enough time to start before the next occurrence, and returns that."""
    until("enough time to start", lambda: time.time() % 60 < 50)
    return (time.time() // 60 + 1) * 60


def check_occurrences(
    cluster: Cluster, fleet: Fleet, first: float, states: list[list[str]]
) -> None:
    """`states` has those of each occurrence's attempts."""
    keys = [key_of(first + 60 * number) for number in range(len(states))]
    check_completeness(fleet.journal.runs(), keys, at_most_once=False)
    reported = [(it["occurrence"], it["state"]) for it in reversed(cluster.job(NAME)["attempts"])]
    assert reported == [(key, state) for key, row in zip(keys, states) for state in row]


@overlap()
@pytest.mark.exclusive
@pytest.mark.namespaces
@pytest.mark.parametrize(
    ("fault", "state", "successor"), [("crash", "lost", "rust"), ("deploy", "terminated", "go")]
)
def test_each_replica_takes_over_after_an_interruption(
    fault: str, state: str, successor: str
) -> None:
    names = list(PROGRAMS)
    # After three crashes, the delay would outlast the minute.
    groups = [names[:2], names[2:4], names[4:]] if fault == "crash" else [names]
    with contextlib.ExitStack() as stack:
        cluster = Cluster(stack)
        fleet = FaultyFleet(stack, cluster, PROGRAMS)
        first = next_minute()
        for group in groups:
            fleet.strike_each(getattr(fleet, fault), group)
            fleet.catch_up(successor)
        check_occurrences(
            cluster, fleet, first, [[state] * len(it) + ["succeeded"] for it in groups]
        )


@overlap()
@pytest.mark.exclusive
@pytest.mark.namespaces
@pytest.mark.parametrize(
    ("fault", "state", "successor"), [("hang", "timed_out", "node"), ("fail", "failed", "python")]
)
def test_each_replica_takes_over_after_a_failure(fault: str, state: str, successor: str) -> None:
    # The paced replicas have an occurrence of their own, because the others would use up their
    # attempts. Those others start before their occurrence, so that failures do not delay them.
    occurrences = [[[name] for name in PACED], [UNPACED]]
    with contextlib.ExitStack() as stack:
        cluster = Cluster(stack)
        fleet = FaultyFleet(stack, cluster, PROGRAMS)
        fleet.max_seconds = MAX_SECONDS
        first = next_minute()
        for groups in occurrences:
            for group in groups:
                fleet.strike_each(getattr(fleet, fault), group)
                cluster.wait_for_end(NAME, fleet.journal.runs()[-1])
                fleet.stop(*group)
            fleet.catch_up(successor)
        states = [[state] * len(it) + ["succeeded"] for it in (PACED, UNPACED)]
        check_occurrences(cluster, fleet, first, states)


@overlap()
@pytest.mark.exclusive
@pytest.mark.namespaces
def test_replicas_outlast_an_outage_at_the_scheduled_time() -> None:
    with contextlib.ExitStack() as stack:
        cluster = Cluster(stack)
        fleet = Fleet(stack, cluster, PROGRAMS)
        minute = next_minute()
        fleet.start(*PROGRAMS)
        wait_for_clock(minute - 3)
        cluster.kill()
        wait_for_clock(minute + 12)
        cluster.start()
        # After a success, the waiters skip the occurrence.
        fleet.journal.order(fleet.next_contested_run().caller, SUCCESS)
        wait_for_clock(time.time() + 10)
        fleet.stop(*PROGRAMS)
        check_occurrences(cluster, fleet, minute, [["succeeded"]])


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
