"""Tries several endpoints with staggered starts.

A lost region silences several endpoints. Their timeouts in turn could outlast a lease or a call.
A load balancer may send one connection to a dead member and the next to a healthy one, so a race
can also repeat its endpoints.
"""

import asyncio
from collections.abc import Callable, Coroutine
from typing import Any

from ..runtime import native, timers

#: While something is urgent, an endpoint connects this long before the next one starts too.
HEAD_START_SECONDS = 0.5
#: The last endpoint starts after at most this many head starts, however long the list is.
HEAD_STARTS_MAX = 5
#: A repeat starts only while fewer attempts than this are running.
RUNNING_MAX = 4
#: The most repeats of one race. It must end at some time, so that its caller reports the outage.
REPEATS_MAX = 20


async def race(
    attempt: Callable[[], Coroutine[Any, Any, bool]],
    count: int,
    is_urgent: bool,
    may_repeat: Callable[[], bool],
) -> bool:
    """Starts up to `count` attempts, until one returns true. Cancels the others then.

    While an attempt hangs and `may_repeat` returns true, another starts after each head start. The
    race is lost once all attempts have failed, so refused connections cause no repeats.
    """
    head_start = HEAD_START_SECONDS * min(
        1 if is_urgent else 2, HEAD_STARTS_MAX / max(count - 1, 1)
    )
    started = 0
    # When the next repeat is due, on `native.monotonic()`.
    repeat_at = 0.0
    running: set[asyncio.Task[bool]] = set()
    try:
        while started < count or running:
            now = native.monotonic()
            has_room = started < count + REPEATS_MAX and len(running) < RUNNING_MAX
            if started < count or (now >= repeat_at and has_room and may_repeat()):
                started += 1
                running.add(asyncio.create_task(attempt()))
                repeat_at = now + HEAD_START_SECONDS
            if started < count:
                seconds = head_start
            else:
                seconds = repeat_at - now if now < repeat_at else HEAD_START_SECONDS
            await timers.wait(running, seconds, asyncio.FIRST_COMPLETED)
            if any(task.done() and task.result() for task in running):
                return True
            running = {task for task in running if not task.done()}
        return False
    finally:
        if losers := [task for task in running if task.cancel()]:
            await asyncio.wait(losers)
