"""Runs scheduled jobs on three machines, and judges them by what the jobs wrote.

Needs Debian's faketime, iproute2 and tzdata.
"""
# promise:one-run

import contextlib
from datetime import date

import pytest

from .cluster import Cluster
from .cron import run_crontab, unpack_cron
from .nights import BEFORE_THE_FIRST_NIGHT, NIGHTS, Night
from .planted import BUGS, DAILY, Bug
from .schedule import Journal, Schedule

# The namespaces also remove the shared memory that libfaketime leaves in a killed process.
pytestmark = [pytest.mark.slow, pytest.mark.namespaces, pytest.mark.workers(3)]


def play(
    flags: list[str],
    nights: dict[Night, date],
    at_most_once: bool = False,
    kind: type[Schedule] = Schedule,
) -> None:
    with contextlib.ExitStack() as stack:
        journal = Journal(stack, at_most_once)
        schedule = kind(Cluster(stack), journal, "backup", flags, BEFORE_THE_FIRST_NIGHT)
        stack.callback(schedule.close)
        for night, day in nights.items():
            night(schedule, day)
            schedule.check()
        schedule.check_reports()


def test_nights() -> None:
    play(DAILY, NIGHTS)


def test_at_most_once() -> None:
    play(DAILY, NIGHTS, at_most_once=True)


@pytest.mark.prepare(call=unpack_cron)
def test_cron(stack: contextlib.ExitStack) -> None:
    run_crontab(stack, Cluster(stack), Journal(stack))


@pytest.mark.parametrize("bug", BUGS, ids=lambda bug: bug.name)
def test_planted_bug_is_caught(bug: Bug) -> None:
    with pytest.raises(bug.found):
        play(bug.flags, {night: NIGHTS[night] for night in bug.nights}, bug.at_most_once, bug.kind)
