"""Forces short locks, counts them, and interrupts them."""

import asyncio
import contextlib
import inspect
import math
import sys
from collections.abc import Callable
from types import FrameType
from typing import Any

import tenure


def warm(session: tenure.sync.Session, count: int = 1) -> bool:
    """Opens pooled connections for the next locks. False if that is not possible now."""
    locks = session._runner.short_locks
    pool = locks.pool

    async def dial() -> None:
        pool._paused_until = pool._suspended_until = pool._yields_until = -math.inf
        pool.trim()
        for _ in range(count - len(pool._idle)):
            locks.grow()
        pool._probe_at = math.inf  # A failed probe would empty the pool again.
        if len(pool._idle) < count and pool.dials:
            await asyncio.wait(pool.dials)

    with contextlib.suppress(tenure.Unavailable):
        session._runner.call(dial)
    return len(pool._idle) >= count


def at_point(point: int, action: Callable[[], object], call: Callable[[], Any]) -> Any:
    """Runs `action` inside `call`, as a signal handler would. The points are the starts and returns
    of the functions that `call` uses. No Python function can guard its own start and return."""
    outer = inspect.currentframe()

    def count(frame: FrameType, event: str, _: object) -> None:
        nonlocal point
        is_edge = frame is outer or (frame.f_back is outer and event != "c_return")
        # Python drops an exception in the finalizer of a generator or of a weak reference.
        code = frame.f_code
        is_finalizer = code.co_flags & inspect.CO_GENERATOR or code.co_name == "_remove"
        if event in ("call", "return", "c_return") and not is_edge and not is_finalizer:
            point -= 1
            if point == -1:
                action()

    sys.setprofile(count)
    try:
        return call()
    finally:
        sys.setprofile(None)


def interrupt() -> None:
    raise KeyboardInterrupt
