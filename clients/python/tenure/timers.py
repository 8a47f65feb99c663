"""asyncio's timers, in a form that also works while a test fakes `time.monotonic`.

Under freezegun, no timer of the program's loop fires, but leases still expire in real time. Each
timer then waits on a thread instead.
"""

import asyncio
import contextlib
import inspect
import threading
import time
from collections.abc import AsyncIterator, Callable, Iterable
from typing import Any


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


def timeout(seconds: float | None) -> contextlib.AbstractAsyncContextManager[object]:
    """Like `asyncio.timeout`."""
    return asyncio.timeout(seconds) if seconds is None or _is_real() else _timeout(seconds)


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


def _is_real() -> bool:
    return inspect.isbuiltin(time.monotonic)


@contextlib.asynccontextmanager
async def _timeout(seconds: float) -> AsyncIterator[None]:
    async with asyncio.timeout(None) as limit:
        cancel = call_later(seconds, limit.reschedule, float("-inf"))
        try:
            yield
        finally:
            cancel()
