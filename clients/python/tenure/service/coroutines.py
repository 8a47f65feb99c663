"""Runs an async work on an event loop, while the thread of its leader or job waits for it.

The thread receives the session's `Cancelled`, and passes it on as the cancellation of the task. It
returns only after the task has ended, so the lease is not released before that.
"""

import asyncio
import contextlib
from collections.abc import Awaitable

from ..runtime import native
from ..sync import Cancelled, Guard, green
from ..sync.exchange import WAKE_SECONDS


class Loop:
    """The program's event loop. Without one, the first async work starts a loop in a thread."""

    def __init__(self, of_program: asyncio.AbstractEventLoop | None) -> None:
        self._of_program = of_program
        self._own: asyncio.AbstractEventLoop | None = None
        self._lock = native.RLock()

    def get(self) -> asyncio.AbstractEventLoop:
        """The running loop."""
        if self._of_program is not None:
            return self._of_program
        check_without_gevent()
        with self._lock:
            if self._own is None:
                loop = self._own = native.new_event_loop()
                native.Thread("tenure-coroutines", lambda: _run_until_stopped(loop))
            return self._own

    def close(self) -> None:
        """Ends the thread, if there is one. No work may run any more."""
        with self._lock:
            own, self._own = self._own, None
        if own is not None:
            own.call_soon_threadsafe(own.stop)


def check_without_gevent() -> None:
    """On the service's own loop, threads and name lookups would be greenlets that never run."""
    if native.is_green():
        raise RuntimeError("an async leader or job cannot run under gevent: use a plain `def`")


def _run_until_stopped(loop: asyncio.AbstractEventLoop) -> None:
    with asyncio.Runner(loop_factory=lambda: loop) as runner:  # It cancels the remaining tasks.
        while True:
            # The exit of a task that one work has started must not end the other works.
            with contextlib.suppress(SystemExit, KeyboardInterrupt):
                return runner.get_loop().run_forever()


class AsyncCall:
    """One call of an async work. It runs in a copy of the waiting thread's context."""

    def __init__(
        self, loop: asyncio.AbstractEventLoop, work: Awaitable[object], guard: Guard
    ) -> None:
        self._loop, self._work, self._guard = loop, work, guard
        self._task: asyncio.Task[None] | None = None
        self._has_ended = False
        self._has_returned = False
        self._error: BaseException | None = None
        self._wakeups: green.Mailbox[None] = green.Mailbox()

    def run(self) -> None:
        """Blocks until the work has ended, and raises its exception."""
        try:
            self._loop.call_soon_threadsafe(self._begin)
            self._wait()
        except BaseException:
            self._cancel_and_wait()
            if not isinstance(self._error, Exception):
                raise
        if self._error is not None:
            raise self._error
        if not self._has_returned:
            raise RuntimeError("the event loop has ended before the work: use `async with service`")

    def _wait(self) -> None:
        # An exception from another thread arrives only between two waits.
        while not self._has_ended and not self._loop.is_closed():
            self._wakeups.get(WAKE_SECONDS)

    def _cancel_and_wait(self) -> None:
        with contextlib.suppress(RuntimeError):  # The loop is closed.
            self._loop.call_soon_threadsafe(self._cancel)
        while True:
            with contextlib.suppress(Cancelled, SystemExit):
                return self._wait()

    def _begin(self) -> None:
        self._task = self._loop.create_task(self._await_work(), name=self._guard.name)
        self._task.add_done_callback(self._end)

    def _cancel(self) -> None:
        if self._task is None:  # The thread was cancelled before it had scheduled `_begin`.
            self._end()
        elif self._task.cancel():
            self._guard._inner._repeat_cancellation(self._task)

    def _end(self, *_: object) -> None:
        self._has_ended = True
        self._wakeups.put(None)

    async def _await_work(self) -> None:
        assert self._task is not None, "`_begin` has set it"
        try:
            await self._work
            if self._task.cancelling():  # A work that swallows its cancellation has not finished.
                raise asyncio.CancelledError
            self._has_returned = True
        except BaseException as error:  # In a task, SystemExit would stop the program's loop.
            self._error = error
