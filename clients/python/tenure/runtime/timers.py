"""asyncio's timers, in a form that also works while a test fakes `time.monotonic`.

Under freezegun, no timer of the program's loop fires, but leases still expire in real time. Each
timer then waits on a thread instead.
"""

import asyncio
import contextlib
import functools
import threading
import time
from collections.abc import AsyncIterator, Callable, Iterable
from contextvars import Context, copy_context
from types import BuiltinFunctionType
from typing import Any

#: The longest timer of a wait for a holder time, in seconds.
STEP_SECONDS = 1.0
#: The most callbacks that share a timer. Thousands at one instant would delay the extends.
SHARED_MAX = 64
#: The number of timers in a row that make up one `call_in_ticks`.
TICKS = 20

Batch = dict[Callable[[], object], Context]


def call_later(
    seconds: float, callback: Callable[..., object], *args: object
) -> Callable[[], None]:
    """Like `loop.call_later`. Returns a function that cancels the timer."""
    loop = asyncio.get_running_loop()
    if _is_real():
        return loop.call_later(seconds, callback, *args).cancel
    cancelled = threading.Event()

    def fire() -> None:
        if not cancelled.is_set():
            callback(*args)

    def run() -> None:
        if not cancelled.wait(seconds):
            with contextlib.suppress(RuntimeError):  # The loop is closed.
                loop.call_soon_threadsafe(fire)

    threading.Thread(target=run, name="tenure-timer", daemon=True).start()
    return cancelled.set


def call_in_ticks(seconds: float, callback: Callable[[], object]) -> Callable[[], None]:
    """Like `call_later`, for a timeout that must not blame a member for our own delay. A pause of
    this process or of its loop uses up only one tick, and the loop reads its sockets in each."""
    cancel: Callable[[], None]

    def tick(left: int) -> None:
        nonlocal cancel
        if left:
            cancel = call_later(seconds / TICKS, tick, left - 1)
        else:
            callback()

    cancel = call_later(seconds / TICKS, tick, TICKS - 1)
    return lambda: cancel()


class SharedTimer:
    """Timers that may fire early, for one loop. Most are cancelled within milliseconds, so they
    share one timer of the loop."""

    def __init__(self) -> None:
        #: The callbacks of the latest timer, until it fires.
        self._batch: Batch | None = None

    def call_within(self, seconds: float, callback: Callable[[], object]) -> Callable[[], object]:
        """Like `call_later`, but waits at most STEP_SECONDS. The callback must not be pending."""
        if seconds < STEP_SECONDS or not _is_real():
            return call_later(min(seconds, STEP_SECONDS), callback)
        if self._batch is None or len(self._batch) >= SHARED_MAX:
            self._batch = {}
            call_later(STEP_SECONDS, self._fire, self._batch)
        self._batch[callback] = copy_context()
        return functools.partial(self._batch.pop, callback, None)

    def _fire(self, batch: Batch) -> None:
        if batch is self._batch:
            self._batch = None
        while batch:
            callback, context = batch.popitem()
            context.run(callback)


def timeout(seconds: float | None) -> contextlib.AbstractAsyncContextManager[object]:
    """Like `asyncio.timeout`."""
    return asyncio.timeout(seconds) if seconds is None or _is_real() else timeout_in_ticks(seconds)


@contextlib.asynccontextmanager
async def timeout_in_ticks(seconds: float) -> AsyncIterator[None]:
    """A timeout that counts as `call_in_ticks` does."""
    async with asyncio.timeout(None) as limit:
        cancel = call_in_ticks(seconds, lambda: limit.reschedule(float("-inf")))
        try:
            yield
        finally:
            cancel()


async def wait(
    futures: Iterable[asyncio.Future[Any]], seconds: float | None, when: str = asyncio.ALL_COMPLETED
) -> None:
    """Like `asyncio.wait` with a timeout."""
    if _is_real():
        await asyncio.wait(futures, timeout=seconds, return_when=when)
        return
    with contextlib.suppress(TimeoutError):
        async with timeout(seconds):
            await asyncio.wait(futures, return_when=when)


async def sleep(seconds: float) -> None:
    """Like `asyncio.sleep`."""
    await (asyncio.sleep(seconds) if _is_real() else wait([asyncio.Future()], seconds))


def wake(waiter: asyncio.Future[None], *_: object) -> None:
    """Resumes the task that awaits `waiter`, unless that is already resumed or cancelled."""
    if not waiter.done():
        waiter.set_result(None)


def _is_real() -> bool:
    return type(time.monotonic) is BuiltinFunctionType
