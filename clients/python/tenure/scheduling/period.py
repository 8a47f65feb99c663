"""The rules of a job that runs once a period. Pure.

After a success, the job is skipped for 90% of the period, counted from the start of that run. With
a whole period, the scheduler's next tick would often come a few milliseconds too early, and be
skipped. A long run still leaves a short cooldown, from which its waiters learn of the success.
"""

from dataclasses import dataclass

from ..belief import RHO_PER_MILLE
from ..runtime.clock import MS

#: A success leaves a cooldown of at least this or a tenth of the period, whichever is shorter.
NOTICE_MS_MAX = 10_000


@dataclass(frozen=True)
class Period:
    """The spacing of a job's successful runs."""

    ms: int
    #: Whether a run that raises an exception also counts.
    count_failures: bool

    @property
    def run_counts_ms(self) -> int:
        """The time from a run's start to the end of its cooldown. It also limits the wait in the
        queue."""
        return self.ms - self.ms // 10

    def cooldown_ms(self, run_ns: int) -> int:
        """The cooldown after a run of this duration."""
        # Our clock may be faster than the lease clock, and must not shorten the period.
        run_ms = run_ns // MS * (1_000 - RHO_PER_MILLE) // (1_000 + RHO_PER_MILLE)
        return max(min(self.ms // 10, NOTICE_MS_MAX), self.run_counts_ms - run_ms)

    def is_almost_over(self, remaining_ms: int) -> bool:
        """Whether to wait for the end of a cooldown, and then run the job."""
        return remaining_ms <= self.ms // 10
