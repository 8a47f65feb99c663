"""Holder time: elapsed time as the holder of a lease must count it, in nanoseconds.

A holder that counts too little time overlaps with the next holder. Holder time therefore follows
the faster of two clocks: CLOCK_BOOTTIME, which runs during a suspend, and CLOCK_MONOTONIC_RAW,
which no time daemon adjusts. Setting the date affects neither.

Comparing totals is not enough. After one suspend, CLOCK_BOOTTIME is always ahead, even while a
daemon slows it down. So the clock divides time into intervals, and adds the larger advance in
each. A new interval starts when the two clocks have drifted apart.

`system.py` has the clocks that take their places on macOS and Windows.
"""

from collections.abc import Callable

from .native import RLock
from .system import Pair, read_clocks

MS = 1_000_000
SECOND = 1_000 * MS

# A new interval starts when the clocks differ by more than APART ns. Reading both clocks must take
# less than 1/QUICK of the interval, so that preemption adds an error below 0.1%.
APART = 100_000
QUICK = 1_000


class Clock:
    """Starts at zero, and never runs backwards. Any thread may read it."""

    def __init__(self, read: Callable[[], Pair] = read_clocks) -> None:
        self._read = read
        # Reentrant, because a signal handler may check a lease while its thread reads the clock.
        self._lock = RLock()
        #: The clocks at the start of the current interval, and the sum of the earlier intervals.
        self._interval = (read(), 0)
        self._elapsed = 0

    def now(self) -> int:
        """Nanoseconds since the clock was made, on the faster of the two."""
        # Only a new interval needs the lock. A signal handler on top of it would block the extends.
        # A lost update of `_elapsed` is harmless: it only guards against a faulty system clock.
        interval, latest = self._interval, self._elapsed
        start, before = interval
        pair = self._read()
        boottime, raw = pair[0] - start[0], pair[1] - start[1]
        counted = max(boottime, raw)
        elapsed = max(latest, before + counted)
        if elapsed > self._elapsed:
            self._elapsed = elapsed
        if abs(boottime - raw) > APART and pair[2] <= counted // QUICK:
            with self._lock:
                if self._interval is interval:
                    self._interval = (pair, elapsed)
        return elapsed
