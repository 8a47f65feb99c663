"""The clocks and fork hooks of Linux, macOS and Windows.

    system   counts during a suspend     no time daemon adjusts it
    Linux    CLOCK_BOOTTIME              CLOCK_MONOTONIC_RAW
    macOS    CLOCK_MONOTONIC             CLOCK_MONOTONIC_RAW
    Windows  QueryPerformanceCounter     QueryPerformanceCounter

`time.monotonic` stops during a suspend on Linux and macOS. freezegun replaces it, and also
`time.perf_counter`, but none of these clocks.
"""

import ctypes
import os
import sys
import time
from collections.abc import Callable

#: In ns: the clock that counts during a suspend, the unadjusted one, and the time to read them.
Pair = tuple[int, int, int]

if sys.platform == "win32":
    _kernel = ctypes.WinDLL("kernel32")

    def _query(function: Callable[[object], int]) -> int:
        value = ctypes.c_int64()
        if not function(ctypes.byref(value)):
            raise ctypes.WinError()
        return value.value

    _FREQUENCY = _query(_kernel.QueryPerformanceFrequency)

    def read_clocks() -> Pair:
        """One counter serves as both clocks."""
        now = _query(_kernel.QueryPerformanceCounter) * 1_000_000_000 // _FREQUENCY
        return now, now, 0

    def monotonic() -> float:
        """Like `time.monotonic`, but no test library freezes it."""
        return _query(_kernel.QueryPerformanceCounter) / _FREQUENCY

    def register_at_fork(**_hooks: Callable[[], object]) -> None:
        """Windows cannot fork."""

else:
    _BOOTTIME: int = getattr(time, "CLOCK_BOOTTIME", time.CLOCK_MONOTONIC)
    _RAW: int = getattr(time, "CLOCK_MONOTONIC_RAW", time.CLOCK_MONOTONIC)

    def read_clocks() -> Pair:
        """Reads both clocks."""
        raw = time.clock_gettime_ns(_RAW)
        boottime = time.clock_gettime_ns(_BOOTTIME)
        return boottime, raw, time.clock_gettime_ns(_RAW) - raw

    def monotonic() -> float:
        """Like `time.monotonic`, but no test library freezes it."""
        return time.clock_gettime(time.CLOCK_MONOTONIC)

    register_at_fork = os.register_at_fork
