"""The rules of named occurrences: their keys, their markers and their defaults.

An occurrence is one scheduled run of a job, and its key names it, such as `2026-12-26`. Its marker
is the lease `NAME/for/KEY`. The occurrence is done while a release keeps the marker in a cooldown.

The wall clock only names an occurrence. It decides nothing about leases.
"""

import re
import shlex
from collections.abc import Awaitable, Callable
from dataclasses import dataclass, field
from datetime import UTC, datetime
from unicodedata import normalize

from ..configuration.arguments import Duration, cooldown_ms, seconds
from .zone import check_zone

DAY_SECONDS = 86_400
#: The units of the local calendar: the length in seconds, and the format of the key.
CALENDAR = {
    "day": (DAY_SECONDS, "%Y-%m-%d"),
    "week": (7 * DAY_SECONDS, "%G-W%V"),
    "month": (31 * DAY_SECONDS, "%Y-%m"),
}
#: The durations that have a name, in seconds.
DURATIONS = {"hour": 3_600, "minute": 60}
#: A timer may fire early, so a key is that of a slightly later instant.
LOOK_AHEAD_MS_MAX = 2_000
NAME_BYTES_MAX = 256
#: The defaults of `remember`, in seconds: for `once_for`, and the least for `once_each`.
REMEMBER_KEY_SECONDS, REMEMBER_UNIT_SECONDS_MIN = 30 * DAY_SECONDS, 3_600


@dataclass(frozen=True)
class Unit:
    """The interval of a schedule."""

    seconds: int
    #: The format of a key of the local calendar. None for a duration, which counts in UTC.
    calendar_format: str | None = None

    @staticmethod
    def of(unit: str | Duration) -> Unit:
        """From the argument of a call."""
        if isinstance(unit, str):
            if unit.lower() in CALENDAR:
                return Unit(*CALENDAR[unit.lower()])
            if unit.lower() in DURATIONS:
                return Unit(DURATIONS[unit.lower()])
        elif (length := seconds("unit", unit)) >= 1 and length % 1 == DAY_SECONDS % length == 0:
            return Unit(int(length))
        raise ValueError(
            f'unit is {unit!r}: give "minute", "hour", "day", "week", "month", or a number of '
            "whole seconds that divides 24 hours, such as 900"
        )

    @property
    def remember_seconds(self) -> int:
        """The default of `remember`."""
        return max(10 * self.seconds, REMEMBER_UNIT_SECONDS_MIN)

    def key(self, unix_ms: int) -> str:
        """The key of a call that starts at this instant."""
        instant = (unix_ms + min(self.seconds * 1_000 // 100, LOOK_AHEAD_MS_MAX)) // 1_000
        if self.calendar_format is not None:
            return datetime.fromtimestamp(instant).strftime(self.calendar_format)
        start = datetime.fromtimestamp(instant - instant % self.seconds, UTC)
        return start.strftime("%Y-%m-%dT%H:%M:%SZ" if self.seconds % 60 else "%Y-%m-%dT%H:%MZ")

    def is_foreign(self, key: str, near: str) -> bool:
        """Whether only another duration produces `key`, less than one unit from our key `near`."""
        if not re.fullmatch(r"\d{4}-\d\d-\d\dT\d\d:\d\d(:\d\d)?Z", key):
            return False
        try:
            apart = datetime.fromisoformat(key) - datetime.fromisoformat(near)
        except ValueError:
            return False
        return key != near and abs(apart.total_seconds()) < self.seconds


def occurrence_key(unit: str | Duration, at: datetime | float) -> str:
    """The key that `once_each` uses for this unit if it starts at this instant, which is a datetime
    or Unix seconds. Days, weeks and months are those of the process's time zone (`TZ`)."""
    unix_seconds = at.timestamp() if isinstance(at, datetime) else at
    if isinstance(unix_seconds, bool) or not isinstance(unix_seconds, int | float):
        raise TypeError(f"at is {at!r}: give a datetime, or Unix seconds such as time.time()")
    interval = Unit.of(unit)
    if interval.calendar_format is not None:
        check_zone()
    return interval.key(round(unix_seconds * 1_000_000) // 1_000)


@dataclass(frozen=True)
class Occurrence:
    """One occurrence of a job, and the caller's options. Its names are normalized."""

    #: The job's lease.
    name: str
    key: str
    #: The marker's cooldown.
    remember_ms: int
    #: Whether the cooldown starts before the job.
    at_most_once: bool
    #: Whether a run that raises an exception also counts.
    count_failures: bool
    #: The fields `cron` and `zone` of the reports, if the job has a schedule.
    schedule: dict[str, str] = field(default_factory=dict)
    #: Whether the key is one of `once_each`.
    is_once_each: bool = False
    #: The limit on the run's time, in seconds.
    max_time: float | None = None
    #: The limit on the failed attempts of all processes together.
    attempts: int | None = None
    #: How long the run may continue at a shutdown, in seconds.
    finish_within: float = 0.0
    #: Whether the reason of a failure includes the error's message.
    report_messages: bool = False
    #: If the job has a schedule: decides whether a key may start, once both leases are held.
    may_start: Callable[[str], Awaitable[bool]] | None = None

    @staticmethod
    def of(
        name: str, key: str, remember: Duration, at_most_once: bool, count_failures: bool
    ) -> Occurrence:
        """From the arguments of a call."""
        if not isinstance(key, str):
            raise TypeError(f'key is {key!r}: give a string, such as "2026-12-26" or "v1.4"')
        if not key.strip():
            raise ValueError(f'key is {key!r}: give the name of the occurrence, such as "v1.4"')
        if seconds("remember", remember) < 1:
            raise ValueError(f"remember is {remember!r}: give at least 1 second")
        remember_ms = cooldown_ms("remember", remember)
        found = Occurrence(name, normalize("NFC", key), remember_ms, at_most_once, count_failures)
        if (size := len(found.marker.encode())) > NAME_BYTES_MAX:
            raise ValueError(
                f"key is too long: the marker {found.marker!r} has {size} bytes, and the limit is "
                f"{NAME_BYTES_MAX}. Shorten the key or the name"
            )
        return found

    @property
    def marker(self) -> str:
        """The name of the marker."""
        return f"{self.name}/for/{self.key}"

    @property
    def max_time_ms(self) -> int | None:
        """`max_time` for the reports. A limit of more than ten years counts as none."""
        if self.max_time is None or self.max_time > 3_660 * DAY_SECONDS:
            return None
        return max(1, round(self.max_time * 1_000))

    def how_to_repeat(self, is_marked: bool) -> str:
        """Advice for an error message. `is_marked` is true if the marker may have its cooldown."""
        revoke = f"revoke {self.marker!r} with `now`, and " if is_marked else ""
        advice = f"To repeat this occurrence, {revoke}call once_for({self.name!r}, {self.key!r})"
        if self.schedule and not is_marked:
            advice += (
                f", or use `tenure jobs {shlex.quote(self.name)} --run {shlex.quote(self.key)}`"
            )
        return advice
