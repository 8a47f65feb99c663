"""A caller's own deadline, for the case that the session's thread is stuck.

The session's loop enforces each deadline, and knows the outcome best. So near the deadline, the
caller only *probes* the loop with a callback. It gives up if that callback does not run.
"""

import math
from collections.abc import Callable
from datetime import timedelta

from ..leases.claimer import WAIT_SLACK
from ..outcome import TenureError, Unavailable, Unknown
from ..runtime import native

#: The caller gives up after this many checks of one probe, with this pause before each. A pause of
#: the whole process uses up only one check.
CHECKS, CHECK_SECONDS = 4, 0.25


def limit_of(duration: object, slack: float = 0.0) -> float:
    """A duration in seconds, plus `slack`. Infinite for None, and for a wrong type, which the loop
    reports."""
    if isinstance(duration, timedelta):
        duration = duration.total_seconds()
    return duration + slack if isinstance(duration, int | float) else math.inf


def wait_limit(timeout: object) -> float:
    """The longest duration of a call that waits in the cluster for `timeout`, in seconds."""
    return limit_of(timeout, WAIT_SLACK)


class Deadline:
    """The deadline of one call. `soon` schedules a callback on the session's loop."""

    def __init__(self, limit: float, soon: Callable[[Callable[[], object]], None]) -> None:
        self._soon = soon
        self._began = native.monotonic()
        self._check_at = self._began + limit - CHECKS * CHECK_SECONDS
        #: One item for each check that has found the probe pending. The probe clears it.
        self._checks: list[None] = []

    def until_check(self) -> float:
        """The seconds until `is_missed` must be called."""
        return max(0.0, self._check_at - native.monotonic())

    def is_missed(self) -> bool:
        """Whether the deadline has passed, and the loop does not respond."""
        if self.until_check():
            return False
        self._check_at = native.monotonic() + CHECK_SECONDS
        self._checks.append(None)
        if len(self._checks) == 1:
            self._soon(self._checks.clear)
        return len(self._checks) > CHECKS

    def error(self, may_take_effect: bool) -> TenureError:
        """The exception for a missed deadline."""
        error = Unknown(1, None) if may_take_effect else Unavailable()
        outcome = "The call may still take effect" if may_take_effect else "Nothing was done"
        error.args = (
            f"no result after {native.monotonic() - self._began:.1f} s, because the session's "
            f"thread is stuck. {outcome}. Look for a log handler that blocks, or for a lock "
            "that another thread held when this process was forked",
        )
        return error
