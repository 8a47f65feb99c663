"""A blocking `session.shards`. The worker runs on the session's loop, and each call in a thread."""

import asyncio
import contextlib
from collections.abc import Callable
from typing import cast

from .. import guard
from ..elections import terms
from ..elections.shards import Options, Worker
from ..leases.request import Request
from ..outcome import Unavailable
from . import green
from .call_pool import CallPool
from .guard import Guard, Shard, check_result
from .runner import Runner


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
        self._every, self._threads = options.every, min(threads, options.count)
        self._worker = Worker(runner.session, request, holder, options, self._call)
        self._start_thread = green.starter()
        self._pool = CallPool(request.name, options.every or 0)
        #: An exception such as SystemExit, which must not reach the session's loop.
        self._exit: BaseException | None = None

    def run(self) -> None:
        """Blocks until `stop` or the session's close."""
        try:
            self._pool.start(self._threads)
            with self._runner.leading(self), contextlib.suppress(Unavailable):  # It is closed.
                self._runner.call(self._worker.run, connects=False)
        finally:
            self._pool.close()
        if self._exit is not None:
            raise self._exit

    def stop(self) -> None:
        """Does not wait. Safe in any thread."""
        self._worker.stop()

    async def _call(self, inner: guard.Guard) -> None:
        # The worker must learn of the first success after a failure, to clear the lease's value.
        every = None if inner._last_value else self._every
        call = _Call(cast(Shard, self._wrap(inner)), self._work, every)
        if self._threads:
            self._pool.add(call.run)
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


class _Call:
    """One call of the work, or with `every` all calls until a failure. `run` is in a thread, and the
    rest on the session's loop."""

    def __init__(self, held: Shard, work: Callable[[Shard], object], every: float | None) -> None:
        self.has_ended = asyncio.Event()
        self.error: BaseException | None = None
        self._held, self._work, self._every = held, work, every
        self._loop = asyncio.get_running_loop()
        self._is_cancelled = False
        #: Has an item between two calls. The party that takes it decides whether the work runs.
        self._permit = [True]

    def run(self) -> bool:
        """Returns whether to call this again."""
        if not self._take_permit():
            return False
        grant = self._held._inner._grant
        try:
            has_returned = self._held._perform(lambda: check_result(self._work(self._held)))
            if has_returned and self._every is not None and not grant.is_given_up:
                slow_after = self._every + max(self._every, terms.SLOW_CALL_SECONDS)
                grant.slow_at = grant.channel.after(slow_after)
                self._permit.append(True)
                if not (self._is_cancelled and self._take_permit()):
                    return True
        except BaseException as error:
            self.error = error
        with contextlib.suppress(RuntimeError):  # The loop is closed.
            self._loop.call_soon_threadsafe(self.has_ended.set)
        return False

    def _take_permit(self) -> bool:
        try:
            return self._permit.pop()
        except IndexError:
            return False

    async def withdraw_or_wait(self) -> None:
        links = self._held._inner._channel.links
        self._is_cancelled = True
        is_running = not self._take_permit()
        # After the session's close, `linger.py` keeps the lease of a thread that still runs.
        while is_running and not self.has_ended.is_set() and not links.closed:
            with contextlib.suppress(asyncio.CancelledError):
                await self.has_ended.wait()
