"""Tries several endpoints with staggered starts.

A lost region silences several endpoints. Their timeouts in turn could outlast a lease or a call.
"""

import asyncio
from collections.abc import Callable, Coroutine
from typing import Any

from . import timers

#: While something is urgent, an endpoint connects this long before the next one starts too.
HEAD_START_SECONDS = 0.5
#: The last endpoint starts after at most this many head starts, however long the list is.
HEAD_STARTS_MAX = 5


async def race(
    attempt: Callable[[], Coroutine[Any, Any, bool]], count: int, is_urgent: bool
) -> bool:
    """Starts up to `count` attempts, until one returns true. Cancels the others then."""
    head_start = HEAD_START_SECONDS * min(
        1 if is_urgent else 2, HEAD_STARTS_MAX / max(count - 1, 1)
    )
    untried = count
    running: set[asyncio.Task[bool]] = set()
    try:
        while untried or running:
            if untried:
                untried -= 1
                running.add(asyncio.create_task(attempt()))
            await timers.wait(running, head_start if untried else None, asyncio.FIRST_COMPLETED)
            if any(task.done() and task.result() for task in running):
                return True
            running = {task for task in running if not task.done()}
        return False
    finally:
        if losers := [task for task in running if task.cancel()]:
            await asyncio.wait(losers)
