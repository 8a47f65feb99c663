"""Cancels one block of a task, while the rest of the task continues."""

import asyncio
import sys
import weakref
from collections.abc import Callable
from typing import Any, Self

from .repeat import Repeater


class CancelScope:
    """After `cancel`, the `with` block is cancelled, and the task continues below the block.

    A cancellation from elsewhere passes through. `asyncio.timeout` works in the same way, but acts
    one loop iteration later, and before Python 3.11.3 it fails in the cleanup of a cancelled task.

    Around the program's work, `repeat` follows the cancellation, in case the work drops it.
    """

    def __init__(self, repeat: Callable[[asyncio.Task[Any]], Repeater] | None = None) -> None:
        task = asyncio.current_task()
        assert task is not None, "a scope belongs to a task"
        self.task = task
        self.is_cancelled = False
        self._earlier_cancellations = task.cancelling()
        self._is_open = True
        self._repeat = repeat
        self._repeater: Repeater | None = None

    def is_ending(self) -> bool:
        """Whether anything has cancelled the task inside the block."""
        return self.task.cancelling() > self._earlier_cancellations

    def cancel(self) -> None:
        """Cancels the block at its current or next `await`, unless the block has ended."""
        if asyncio.current_task() is self.task:
            # The task might leave the block before it awaits, and be cancelled outside it.
            self.task.get_loop().call_soon(self.cancel)
        elif self._is_open and not self.is_cancelled:
            self.is_cancelled = True
            self.task.cancel()
            if self._repeat is not None:
                self._repeater = self._repeat(self.task)

    def __enter__(self) -> Self:
        return self

    def __exit__(self, kind: type[BaseException] | None, *_: object) -> bool:
        self._is_open = False
        if self._repeater is not None:
            self._repeater.close()
        is_ours = self.is_cancelled and self.task.uncancel() <= self._earlier_cancellations
        return is_ours and kind is asyncio.CancelledError


def keep_count_exact(task: asyncio.Task[Any]) -> None:
    """Makes `task.cancelling()` usable as a sign of the task's cancellation.

    If a child fails while a TaskGroup exits, the group cancels its parent. Before Python 3.13, it
    never withdraws that request, so a job that handles the failure would look cancelled."""
    if sys.version_info >= (3, 13):
        return
    reference = weakref.ref(task)

    def cancel(msg: object = None) -> bool:
        if (own := reference()) is None or not type(own).cancel(own, msg):
            return False
        group = sys._getframe(1).f_locals.get("self")
        is_parent = isinstance(group, asyncio.TaskGroup) and vars(group)["_parent_task"] is own
        if is_parent and vars(group)["_exiting"]:
            own.uncancel()
        return True

    task.cancel = cancel  # type: ignore[method-assign]
