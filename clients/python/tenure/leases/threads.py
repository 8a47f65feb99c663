"""Blocking work for the asyncio API.

`asyncio.to_thread` returns as soon as it is cancelled, so the lease around it is released while the
thread still works. `in_thread` passes a cancellation on only after its thread has ended.
"""

import asyncio
import concurrent.futures
import contextlib
import contextvars
import functools
import inspect
import logging
import threading
from collections.abc import Callable, Coroutine
from typing import Any

from ..outcome import LeaseLost
from ..runtime import timers
from . import blocks
from .grant import Grant

#: How long a cancelled thread may continue without a warning, in seconds.
WARN_SECONDS = 3.0

_NOT_BLOCKING = "in_thread needs a function that is not async: pass it without calling it"

_log = logging.getLogger("tenure")


def in_thread[**Arguments, Result](
    function: Callable[Arguments, Result],
) -> Callable[Arguments, Coroutine[Any, Any, Result]]:
    """Makes an async function that calls `function` in a new thread. Pass it to `lead`, `schedule`
    or `guard.run`, or await a call of it under a lease. The lease is kept until the thread ends.

    A cancellation does not interrupt the thread. From then on, `guard.is_held()` is false in that
    thread, and `guard.ensure_held()` raises. Call one of them between the steps of a long work."""
    if not callable(function) or inspect.iscoroutinefunction(function):
        raise TypeError(_NOT_BLOCKING)
    if inspect.isgeneratorfunction(function) or inspect.isasyncgenfunction(function):
        raise TypeError("in_thread would not run a generator's body: pass a function without yield")
    name = getattr(function, "__name__", type(function).__name__)

    @functools.wraps(function)
    async def call(*args: Arguments.args, **kwargs: Arguments.kwargs) -> Result:
        result = await _Worker(name, lambda: function(*args, **kwargs)).call()
        if inspect.iscoroutine(result):  # Otherwise a job that never started would count as done.
            result.close()
            raise TypeError(_NOT_BLOCKING)
        return result

    return call


def is_cancelled(grant: Grant) -> bool:
    """Whether the current thread runs a cancelled call of `in_thread` under this grant."""
    thread = threading.current_thread()
    return isinstance(thread, _Worker) and grant in thread.cancelled_grants


class _Worker[Result](threading.Thread):
    """The thread of one call. In a full pool, the work would hold its lease without running."""

    def __init__(self, name: str, work: Callable[[], Result]) -> None:
        super().__init__(name=name)
        #: The grants around the call, once it is cancelled.
        self.cancelled_grants: list[Grant] = []
        self._grants = blocks.enclosing_grants()
        self._work = work
        self._variables = contextvars.copy_context()
        self._outcome: concurrent.futures.Future[Result] = concurrent.futures.Future()
        self._loop = asyncio.get_running_loop()
        self._has_ended = asyncio.Event()

    def run(self) -> None:
        try:
            self._variables.run(blocks.adopt)
            self._outcome.set_result(self._variables.run(self._work))
        except BaseException as error:
            self._outcome.set_exception(error)
        self._leave_grants()
        with contextlib.suppress(RuntimeError):  # The loop is closed.
            self._loop.call_soon_threadsafe(self._has_ended.set)

    async def call(self) -> Result:
        """Starts the thread, and waits for its end."""
        for grant in self._grants:
            grant.threads.add(self)
        try:
            self.start()
        except RuntimeError:  # The process is out of threads.
            self._leave_grants()
            raise
        try:
            await self._has_ended.wait()
        except asyncio.CancelledError:
            await self._cancel_and_wait()
            raise
        return self._outcome.result()

    def _leave_grants(self) -> None:
        for grant in self._grants:
            grant.threads.discard(self)

    async def _cancel_and_wait(self) -> None:
        self.cancelled_grants = blocks.enclosing_grants()
        message = "waiting for the cancelled thread %r: call guard.ensure_held() between its steps"
        cancel_warning = timers.call_later(WARN_SECONDS, _log.warning, message, self.name)
        while not self._has_ended.is_set():
            with contextlib.suppress(asyncio.CancelledError):
                await self._has_ended.wait()
        cancel_warning()
        # Raising the thread's error would drop the cancellation.
        error = self._outcome.exception()
        if isinstance(error, Exception) and not isinstance(error, LeaseLost):
            names = [grant.key.name for grant in self.cancelled_grants]
            _log.error("the cancelled thread %r under %s raised", self.name, names, exc_info=error)
