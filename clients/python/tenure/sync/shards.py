"""A blocking `session.shards`. The worker runs on the session's loop, and each call in a thread.

Calls with `every` share a few lasting threads, because each thread may have a database connection.
"""

import asyncio
import contextlib
import contextvars
import logging
from collections import deque
from collections.abc import Callable
from typing import cast

from .. import guard
from ..elections.shards import Options, Worker
from ..leases.request import Request
from ..outcome import Unavailable
from ..runtime import native
from . import green
from .guard import Guard, Shard, check_result
from .runner import Runner

#: A longer wait for a thread is logged, at most once in WARNING_SECONDS.
QUEUE_SECONDS, WARNING_SECONDS = 5.0, 60.0

_log = logging.getLogger("tenure")


class Shards:
    """With `threads`, the calls share that many. Otherwise each has its own."""

    def __init__(
        self,
        runner: Runner,
        wrap: Callable[[guard.Guard], Guard],
        request: Request,
        holder: str | None,
        options: Options,
        work: Callable[[Shard], object],
        threads: int = 0,
    ) -> None:
        self._runner, self._wrap, self._work = runner, wrap, work
        self._name, self._threads = request.name, min(threads, options.count)
        self._worker = Worker(runner.session, request, holder, options, self._call)
        self._start_thread = green.starter()
        #: The calls that wait for a thread, oldest first, and the mailboxes of the idle threads.
        self._queue: deque[_Call] = deque()
        self._idle: list[green.Mailbox[None]] = []
        self._has_ended = False
        self._warns_at = 0.0
        #: An exception such as SystemExit, which must not reach the session's loop.
        self._exit: BaseException | None = None

    def run(self) -> None:
        """Blocks until `stop` or the session's close."""
        try:
            for _ in range(self._threads):
                green.start_daemon(f"tenure {self._name} calls", self._serve_calls)
            with self._runner.leading(self), contextlib.suppress(Unavailable):  # It is closed.
                self._runner.call(self._worker.run, connects=False)
        finally:
            self._has_ended = True
            while self._wake_thread():
                pass
        if self._exit is not None:
            raise self._exit

    def stop(self) -> None:
        """Does not wait. Safe in any thread."""
        self._worker.stop()

    async def _call(self, inner: guard.Guard) -> None:
        call = _Call(cast(Shard, self._wrap(inner)), self._work)
        if self._threads:
            self._queue.append(call)
            self._wake_thread()
        else:
            self._start_thread(call.run)
        try:
            await call.has_ended.wait()
        except asyncio.CancelledError:
            await call.withdraw_or_wait()
            if not isinstance(call.error, Exception):
                raise
        if isinstance(call.error, Exception | asyncio.CancelledError):
            raise call.error
        if call.error is not None:
            self._exit = self._exit or call.error
            self._worker._stop_now()

    def _wake_thread(self) -> bool:
        try:
            self._idle.pop().put(None)
        except IndexError:
            return False
        return True

    def _serve_calls(self) -> None:
        wakeups: green.Mailbox[None] = green.Mailbox()
        while not self._has_ended:
            try:
                call = self._queue.popleft()
            except IndexError:
                self._idle.append(wakeups)
                if self._queue or self._has_ended:  # That change has missed this thread.
                    self._wake_thread()
                if not self._has_ended:
                    wakeups.get()
                continue
            self._warn_if_starved(call)
            contextvars.Context().run(call.run)

    def _warn_if_starved(self, call: _Call) -> None:
        now = native.monotonic()
        if now - call.queued_at >= QUEUE_SECONDS and now >= self._warns_at:
            self._warns_at = now + WARNING_SECONDS
            message = (
                "a shard of %r has waited %.0f s, because slow calls occupy all %d threads: "
                "give those calls a timeout, or raise `threads`"
            )
            _log.warning(message, self._name, now - call.queued_at, self._threads)


class _Call:
    """One call of the work. `run` is its thread, and the rest runs on the session's loop."""

    def __init__(self, held: Shard, work: Callable[[Shard], object]) -> None:
        self.has_ended = asyncio.Event()
        self.error: BaseException | None = None
        self.queued_at = native.monotonic()
        self._held, self._work = held, work
        self._loop = asyncio.get_running_loop()
        #: The first party decides whether the call runs.
        self._decision: dict[str, bool] = {}

    def run(self) -> None:
        if not self._decision.setdefault("runs", True):
            return
        try:
            self._held._perform(lambda: check_result(self._work(self._held)))
        except BaseException as error:
            self.error = error
        finally:
            with contextlib.suppress(RuntimeError):  # The loop is closed.
                self._loop.call_soon_threadsafe(self.has_ended.set)

    async def withdraw_or_wait(self) -> None:
        links = self._held._inner._channel.links
        is_running = self._decision.setdefault("runs", False)
        # After the session's close, `linger.py` keeps the lease of a thread that still runs.
        while is_running and not self.has_ended.is_set() and not links.closed:
            with contextlib.suppress(asyncio.CancelledError):
                await self.has_ended.wait()
