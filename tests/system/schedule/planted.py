"""Faulty schedules, which show that the judge can fail. They use real processes too."""

from dataclasses import dataclass

from .judge import Overlap, SecondRun, Skipped, WrongKey
from .nights import Night, clocks_a_minute_apart, job_longer_than_a_day, late_retry
from .schedule import Schedule

DAILY = ['--once-for="$(date +%F)"']


class OwnLeaseEachDay(Schedule):
    """Lacks the lease that all occurrences share."""

    def lease_of(self, due: str) -> str:
        return f"{self.name}-{due}"


class FlagForgotten(Schedule):
    """Is judged as an at-most-once job, but runs without that flag."""

    def options(self, flags: list[str]) -> list[str]:
        return flags


@dataclass(frozen=True)
class Bug:
    name: str
    flags: list[str]
    nights: list[Night]
    #: The violation that the judge must find.
    found: type[AssertionError]
    kind: type[Schedule] = Schedule
    at_most_once: bool = False


BUGS = [
    Bug("no-marker", [], [clocks_a_minute_apart], SecondRun),
    Bug("no-retry", [*DAILY, "--at-most-once"], [late_retry], Skipped),
    Bug("utc", ['--once-for="$(date -u +%F)"'], [late_retry], WrongKey),
    Bug("own-lease", DAILY, [job_longer_than_a_day], Overlap, OwnLeaseEachDay),
    Bug("restarted", DAILY, [late_retry], SecondRun, FlagForgotten, at_most_once=True),
]
