"""A canary with another schedule comes and goes. The other replica's job loses no night."""

import contextlib

import pytest
from rig import Process, until
from rig.overlap import overlap

from .fast_forward import DAY, HOUR, MINUTE, STORES, FastForward, key_of
from .nightly import NAME, RECORD_KEY
from .programs import PROGRAMS

pytestmark = [pytest.mark.slow, pytest.mark.namespaces]

HOURLY = "0 * * * *"


def start_replica(job: FastForward, cron: str) -> Process:
    return job.start([*PROGRAMS["command"], NAME, cron, "UTC", "60", "sh", "-c", RECORD_KEY])


def run_first_night(job: FastForward) -> Process:
    replica = start_replica(job, job.cron)
    replica.wait_until(lambda _: job.states() == ["succeeded"])
    return replica


def try_canary(job: FastForward, hour: float) -> None:
    """The canary runs the job once, at `hour`, and is withdrawn."""
    job.skip_to(hour - 2 * MINUTE)
    canary = start_replica(job, HOURLY)
    canary.wait_until(lambda _: job.record()["schedule"]["cron"] == HOURLY)
    job.skip_to(hour)
    canary.wait_until(lambda _: job.states() == ["succeeded"] * 2)
    assert canary.stop() == 0


def restart_over_second_night(job: FastForward, replica: Process) -> None:
    night = job.due + DAY
    job.skip_to(night - MINUTE)
    assert replica.stop() == 0
    job.skip_to(night + 2 * MINUTE)
    replica = start_replica(job, job.cron)
    replica.wait_until(lambda _: job.states() == ["succeeded"] * 3)
    assert job.lines("keys")[2:] == [key_of(night)]
    schedule = job.record()["schedule"]
    assert (schedule["cron"], schedule["overdue"]) == (job.cron, 0)


@overlap()
@pytest.mark.parametrize("store", STORES)
def test_older_replica_registers_again(store: str) -> None:
    with contextlib.ExitStack() as stack:
        job = FastForward(stack, store)
        replica = run_first_night(job)
        noon = job.due + 9 * HOUR
        try_canary(job, noon)

        # The canary's next time is overdue after 6 minutes.
        job.skip_to(noon + HOUR + 3 * MINUTE)
        until("the replica's schedule", lambda: job.record()["schedule"]["cron"] == job.cron)
        job.skip_to(noon + 3 * HOUR)
        assert job.record()["schedule"]["overdue"] == 0
        restart_over_second_night(job, replica)


@overlap()
@pytest.mark.parametrize("store", STORES)
def test_night_right_after_a_canary_is_caught_up(store: str) -> None:
    """The canary's schedule has missed no time, so it is still registered at the restart."""
    with contextlib.ExitStack() as stack:
        job = FastForward(stack, store)
        replica = run_first_night(job)
        try_canary(job, job.due + DAY - HOUR)
        restart_over_second_night(job, replica)
