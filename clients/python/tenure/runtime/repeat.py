"""Repeats a cancellation that the program's async work has swallowed, once its lease is lost.

Work that handles a CancelledError is in its cleanup, which a repeat would cut short.
"""

import asyncio
import gc
import logging
from collections.abc import Callable
from typing import Any

from . import timers
from .signals import chain

SWALLOWED_SECONDS = 3.0

#: The types through which a coroutine awaits another one, or a future.
_AWAITABLES = ("coroutine", "generator", "async_generator", "FutureIter")

_log = logging.getLogger("tenure")


class Repeater:
    """Follows a task that was just cancelled, until it ends or `close` is called."""

    def __init__(self, task: asyncio.Task[Any], name: str, is_lost: Callable[[], object]) -> None:
        self._task, self._name, self._is_lost = task, name, is_lost
        self.close = timers.call_later(SWALLOWED_SECONDS, self._check)

    def _check(self) -> None:
        if self._task.done():
            return
        if self._is_lost() and not _is_cleaning_up(self._task):
            message = "the work under %r continues after its cancellation: cancelling it again"
            _log.warning(message, self._name)
            self._task.cancel()
            self._task.uncancel()  # A repeat does not count as another request.
        self.close = timers.call_later(SWALLOWED_SECONDS, self._check)


# Only `gc` shows the exceptions that suspended coroutines are handling.
def _is_cleaning_up(task: asyncio.Task[Any]) -> bool:
    seen: dict[int, object] = {}
    pending: list[Any] = [task]
    while pending:
        if id(item := pending.pop()) in seen:
            continue
        seen[id(item)] = item
        kind = type(item)  # `isinstance` would evaluate the program's lazy proxies.
        if issubclass(kind, BaseException):
            if not all(isinstance(one, Exception) for one in chain(item)):
                return True
        elif issubclass(kind, asyncio.Task):
            pending.append(item.get_coro())
        elif issubclass(kind, asyncio.Future):  # That of `gather` has a list of its tasks.
            lists = [one for one in gc.get_referents(item) if type(one) in (list, tuple)]
            pending += [child for children in lists for child in children]
        elif kind.__name__.startswith(_AWAITABLES):
            pending += gc.get_referents(item)
    return False
