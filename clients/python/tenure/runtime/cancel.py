"""Cancels one block of a task, while the rest of the task continues."""

import asyncio
from collections.abc import Callable
from typing import Any, Self

from .repeat import Repeater


class CancelScope:
    """After `cancel`, the `with` block is cancelled, and the task continues below the block.

    A cancellation from elsewhere passes through. `asyncio.timeout` works in the same way, but acts
    one loop iteration later.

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
