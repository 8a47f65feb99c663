"""A limit on the starts of processes, which need much CPU time. All of a user's suites share it."""

import asyncio
import contextlib
import fcntl
import os
from collections.abc import AsyncIterator
from concurrent.futures import ThreadPoolExecutor
from contextvars import ContextVar
from pathlib import Path
from typing import IO

from .waiting import until

STARTS_MAX = 2
FOLDER = Path(os.environ.get("XDG_CACHE_HOME") or Path.home() / ".cache") / "tenure-tests/starts"
#: Its one thread serves this process's coroutines in the order of their arrival.
_QUEUE = ThreadPoolExecutor(1)
_LIMIT = ContextVar[asyncio.Timeout | None]("limit", default=None)


@contextlib.asynccontextmanager
async def time_limit(seconds: float) -> AsyncIterator[None]:
    """Like `asyncio.timeout`, but a wait for `Starting` does not count."""
    async with asyncio.timeout(seconds) as limit:
        token = _LIMIT.set(limit)
        try:
            yield
        finally:
            _LIMIT.reset(token)


class Starting:
    """A lock to hold until new processes are ready, in either style. Do not nest it."""

    def __enter__(self) -> None:
        self._slot = _take_slot()

    def __exit__(self, *_: object) -> None:
        self._slot.close()

    async def __aenter__(self) -> None:
        limit, now = _LIMIT.get(), asyncio.get_running_loop().time
        deadline, asked_at = limit.when() if limit else None, now()
        if limit and deadline:
            limit.reschedule(None)
        # After a cancellation, nothing refers to the file, which closes it.
        self._slot = await asyncio.wrap_future(_QUEUE.submit(_take_slot))
        if limit and deadline:
            limit.reschedule(deadline + now() - asked_at)

    async def __aexit__(self, *_: object) -> None:
        self._slot.close()


def _take_slot() -> IO[str]:
    FOLDER.mkdir(parents=True, exist_ok=True)
    # Only one waiter polls. Otherwise a process with a backlog would take each slot that it frees.
    with (FOLDER / "turn").open("w") as turn:
        fcntl.flock(turn, fcntl.LOCK_EX)
        try:
            return until(f"other tests to unlock {FOLDER}", _free_slot, seconds=600)
        except TimeoutError as error:
            # The tests of planted bugs would take a timeout for a caught bug.
            raise RuntimeError(error) from error


def _free_slot() -> IO[str] | None:
    for number in range(STARTS_MAX):
        slot = (FOLDER / str(number)).open("w")
        try:
            fcntl.flock(slot, fcntl.LOCK_EX | fcntl.LOCK_NB)
            return slot
        except BlockingIOError:
            slot.close()
    return None
