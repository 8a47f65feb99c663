"""A limit on the starts of processes, which need much CPU time. All of a user's suites share it."""

import asyncio
import fcntl
import os
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import IO

from .waiting import until

STARTS_MAX = 2
FOLDER = Path(os.environ.get("XDG_CACHE_HOME") or Path.home() / ".cache") / "tenure-tests/starts"
#: Its one thread serves this process's coroutines in the order of their arrival.
_QUEUE = ThreadPoolExecutor(1)


class Starting:
    """A lock to hold until new processes are ready, in either style. Do not nest it."""

    def __enter__(self) -> None:
        self._slot = _take_slot()

    def __exit__(self, *_: object) -> None:
        self._slot.close()

    async def __aenter__(self) -> None:
        # After a cancellation, nothing refers to the file, which closes it.
        self._slot = await asyncio.wrap_future(_QUEUE.submit(_take_slot))

    async def __aexit__(self, *_: object) -> None:
        self._slot.close()


def _take_slot() -> IO[str]:
    FOLDER.mkdir(parents=True, exist_ok=True)
    # Only one waiter polls. Otherwise a process with a backlog would take each slot that it frees.
    with (FOLDER / "turn").open("w") as turn:
        fcntl.flock(turn, fcntl.LOCK_EX)
        return until(f"another test to end its start, or to free {FOLDER}", _free_slot, seconds=600)


def _free_slot() -> IO[str] | None:
    for number in range(STARTS_MAX):
        slot = (FOLDER / str(number)).open("w")
        try:
            fcntl.flock(slot, fcntl.LOCK_EX | fcntl.LOCK_NB)
            return slot
        except BlockingIOError:
            slot.close()
    return None
