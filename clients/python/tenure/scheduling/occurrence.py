"""The rules of named occurrences: their keys, their markers and their defaults.

An occurrence is one scheduled run of a job, and its key names it, such as `2026-12-26`. Its marker
is the lease `NAME/for/KEY`. The occurrence is done while a release keeps the marker in a cooldown.
"""

import shlex
from collections.abc import Awaitable, Callable
from dataclasses import dataclass, field
from unicodedata import normalize

from ..configuration.arguments import Duration, cooldown_ms, seconds

DAY_SECONDS = 86_400
NAME_BYTES_MAX = 256
#: The default of `remember`.
REMEMBER_SECONDS = 30 * DAY_SECONDS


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
