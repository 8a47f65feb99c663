"""Spreads a burst of new calls, so that the extends and the calls under way can continue.

An extend needs several iterations of the loop, and thousands of calls make each last for seconds.
Thousands of schedules would also take all their markers before any job starts. The extends of those
markers then use up the processor, and no job finishes.
"""

import asyncio
import contextlib
from collections.abc import AsyncIterator, Callable

from ..runtime import timers

#: The most calls that begin in one iteration of the loop.
STARTS = 32
#: The most schedules that ask the cluster or take leases. A member allows a session 64 reads.
TURNS = 32
#: A schedule that has no leases by then probably waits for another process, in seconds.
WAIT_SECONDS = 1.0


class Turns:
    """First come, first served."""

    def __init__(self) -> None:
        self._starts = asyncio.Semaphore(STARTS)
        self._turns = asyncio.Semaphore(TURNS)

    async def pace(self) -> None:
        """Returns at once, unless many calls have begun in this iteration of the loop."""
        await self._starts.acquire()
        asyncio.get_running_loop().call_soon(self._starts.release)

    @contextlib.asynccontextmanager
    async def take(self) -> AsyncIterator[Callable[[], object]]:
        """Waits for a schedule's turn, which lasts until the block ends. Before a step that can
        wait for a lease, call the yielded function. The turn then lasts at most WAIT_SECONDS more."""
        await self._turns.acquire()
        with contextlib.ExitStack() as turn:
            turn.callback(self._turns.release)
            yield lambda: turn.callback(timers.call_in_ticks(WAIT_SECONDS, turn.close))
