"""A blocking `session.shards`. The worker runs on the session's loop, and each call in a thread."""

import asyncio
import contextlib
from collections.abc import Callable

from .. import guard
from ..elections.shards import Options, Worker
from ..leases.request import Request
from ..outcome import Unavailable
from ..runtime import native, timers
from . import green, shutdown
from .exchange import WAKE_SECONDS
from .guard import Guard, check_result
from .interrupt import Interruption
from .runner import Runner


class Shards:
    """A cancelled call first gets `finish_within` seconds, unless its lease is at risk."""

    def __init__(
        self,
        runner: Runner,
        wrap: Callable[[guard.Guard], Guard],
        request: Request,
        holder: str | None,
        options: Options,
        work: Callable[[Guard], object],
        finish_within: float = 0.0,
    ) -> None:
        self._runner, self._wrap, self._work = runner, wrap, work
        self._finish_within = finish_within
        self._worker = Worker(runner.session, request, holder, options, self._call)
        self._start_thread = green.starter()
        #: An exception such as SystemExit, which must not reach the session's loop.
        self._exit: BaseException | None = None

    def run(self) -> None:
        """Blocks until `stop` or the session's close."""
        with self._runner.leading(self), contextlib.suppress(Unavailable):  # The session is closed.
            self._runner.call(self._worker.run, connects=False)
        if self._exit is not None:
            raise self._exit

    def stop(self) -> None:
        """Does not wait. Safe in any thread."""
        self._worker.stop()

    async def _call(self, inner: guard.Guard) -> None:
        call = _Call(self._wrap(inner), self._work)
        self._start_thread(call.run)
        try:
            await call.has_ended.wait()
        except asyncio.CancelledError:
            await call.cancel_and_wait(self._finish_within)
            if not isinstance(call.error, Exception):
                raise
        if isinstance(call.error, Exception | asyncio.CancelledError):
            raise call.error
        if call.error is not None:
            self._exit = self._exit or call.error
            self._worker._stop_now()


class _Call:
    """One call of the work. `run` is its thread, and the rest runs on the session's loop."""

    def __init__(self, held: Guard, work: Callable[[Guard], object]) -> None:
        self.has_ended = asyncio.Event()
        self.error: BaseException | None = None
        self._held, self._work = held, work
        self._loop = asyncio.get_running_loop()
        self._interruption: Interruption | None = None
        self._is_cancelled = False

    def run(self) -> None:
        held = self._held
        try:
            self._interruption = Interruption(held._inner._subject(), held._inner._error)
            with held._block(self._interruption):
                if not self._is_cancelled and not shutdown.is_stopping():
                    self._interruption.call(self._call_work)
        except BaseException as error:
            self.error = error
        finally:
            with contextlib.suppress(RuntimeError):  # The loop is closed.
                self._loop.call_soon_threadsafe(self.has_ended.set)

    def _call_work(self) -> None:
        check_result(self._work(self._held))

    async def cancel_and_wait(self, finish_within: float) -> None:
        self._is_cancelled = True
        inner, interrupt_at = self._held._inner, native.monotonic() + finish_within
        # After the session's close, `linger.py` keeps the lease of a thread that still runs.
        while not self.has_ended.is_set() and not inner._channel.links.closed:
            is_at_risk = inner._ending() is not None or inner._grant.stop is not None
            # In a shutdown, the work has received SystemExit, and its cleanup may finish.
            is_due = native.monotonic() >= interrupt_at and not shutdown.is_stopping()
            if self._interruption is not None and (is_at_risk or is_due):
                self._interruption.cancel()
            with contextlib.suppress(TimeoutError, asyncio.CancelledError):
                async with timers.timeout(WAKE_SECONDS):
                    await self.has_ended.wait()
