"""Waits for a condition, in blocking code and under asyncio."""

import asyncio
import inspect
import time
from collections.abc import Callable, Iterator
from typing import Any

#: Long enough for an overloaded machine.
WAIT_SECONDS_MAX = 90


def until[Found](
    what: str,
    probe: Callable[[], Found | None],
    seconds: float = WAIT_SECONDS_MAX,
    pause_min: float = 0,
) -> Found:
    """Polls until `probe` returns a true value, and returns that value. Raises `TimeoutError`.

    `pause_min` is for costly probes.
    """
    pauses = _pauses(what, seconds)
    while not (found := probe()):
        time.sleep(max(next(pauses), pause_min))
    return found


async def eventually(
    probe: Callable[[], Any], seconds: float = WAIT_SECONDS_MAX, pause_min: float = 0
) -> Any:
    """`until` for asyncio. `probe` may return an awaitable."""
    pauses = _pauses("a condition", seconds)
    while True:
        found = probe()
        if inspect.isawaitable(found):
            found = await found
        if found:
            return found
        await asyncio.sleep(max(next(pauses), pause_min))


def _pauses(what: str, seconds: float) -> Iterator[float]:
    """The pauses grow, so that a short wait ends promptly and a long one costs little CPU time."""
    start = time.monotonic()
    while (waited := time.monotonic() - start) < seconds:
        yield min(0.005 + waited / 10, 0.1)
    raise TimeoutError(f"waited {seconds} s for {what}")
