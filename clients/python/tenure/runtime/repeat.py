"""Repeats a cancellation that the program's work has dropped.

Work can swallow a CancelledError and continue. A blind repeat would cut the work's cleanup short.
So this module inspects the task, and the cancelled tasks that it waits for:

    the task handles a CancelledError    never repeat: this is its cleanup
    anything else                        repeat after SWALLOWED_SECONDS, if the lease is lost

The last case is a swallowed cancellation, or a cleanup below the `except` clause.
"""

import asyncio
import gc
import logging
from collections.abc import Callable
from typing import Any

from . import native, timers
from .signals import chain

POLL_SECONDS = 0.02
SWALLOWED_SECONDS = 3.0

Task = asyncio.Task[Any]

#: The types through which one coroutine awaits another.
_AWAITABLES = ("coroutine", "generator", "async_generator")

_log = logging.getLogger("tenure")


def log_repeat(subject: str) -> None:
    """Tells the user that the work has dropped its cancellation."""
    _log.warning("%s continues after its cancellation: cancelling it again", subject)


class Repeater:
    """Follows a task that was just cancelled, until it ends or `close` is called."""

    def __init__(self, task: Task, subject: str, is_lost: Callable[[], object]) -> None:
        self._task, self._subject, self._is_lost = task, subject, is_lost
        #: When each task was first seen outside of a cleanup, since its latest cancellation.
        self._seen_at: dict[Task, float] = {}
        self._has_logged = False
        self.close = timers.call_later(POLL_SECONDS, self._poll)

    def _poll(self) -> None:
        if self._task.done():
            return
        now = native.monotonic()
        for one in _tree(self._task):
            if not one.continues():
                continue
            is_overdue = now - self._seen_at.setdefault(one.task, now) >= SWALLOWED_SECONDS
            if is_overdue and self._is_lost():
                self._repeat(one.task)
        self.close = timers.call_later(POLL_SECONDS, self._poll)

    def _repeat(self, task: Task) -> None:
        if not self._has_logged:
            self._has_logged = True
            log_repeat(self._subject)
        del self._seen_at[task]
        task.cancel()
        task.uncancel()  # A repeat does not count as another request.


class _Suspended:
    """What a task's coroutines refer to. Only `gc` shows the exceptions that they are handling."""

    def __init__(self, task: Task) -> None:
        self.task = task
        self._is_cleaning_up = False
        self._waiter = getattr(task, "_fut_waiter", None)
        awaited = [self._waiter, *getattr(self._waiter, "_children", ())]
        for item in _referents(task):
            if isinstance(item, BaseException):
                self._is_cleaning_up |= not all(isinstance(one, Exception) for one in chain(item))
            elif isinstance(item, asyncio.TaskGroup):
                awaited += getattr(item, "_tasks", ())
        tasks = [one for one in awaited if isinstance(one, asyncio.Task)]
        self.children = [one for one in tasks if one is not task and not one.done()]

    def continues(self) -> bool:
        """Whether the task has received a cancellation, and is not in a cleanup."""
        is_on_its_way = (
            getattr(self.task, "_must_cancel", False)
            or getattr(self._waiter, "_cancel_requested", False)
            or (self._waiter is not None and self._waiter.cancelled())
            or any(child.cancelling() for child in self.children)
        )
        return self.task.cancelling() > 0 and not (self._is_cleaning_up or is_on_its_way)


def _tree(root: Task) -> list[_Suspended]:
    found: dict[Task, _Suspended] = {}
    pending = [root]
    while pending:
        if (task := pending.pop()) not in found:
            found[task] = _Suspended(task)
            pending += found[task].children
    return list(found.values())


# The exceptions and task groups of the task's coroutines.
def _referents(task: Task) -> list[Any]:
    found: dict[int, Any] = {}
    pending: list[Any] = [task.get_coro()]
    while pending:
        item = pending.pop()
        if id(item) not in found and type(item).__name__.startswith(_AWAITABLES):
            pending += gc.get_referents(item)
        found[id(item)] = item
    # `isinstance` would evaluate the program's lazy proxies.
    kinds = (BaseException, asyncio.TaskGroup)
    return [item for item in found.values() if issubclass(type(item), kinds)]
