"""The block of one lock, for `with` and `async with`."""

import contextlib
import inspect
import logging
import threading
from collections.abc import Callable
from types import TracebackType

from ..belief import Lost
from ..leases import blocks
from ..outcome import Busy, NestedHold, Refused, TenureError, Unavailable, not_acquired
from ..runtime import native, terminate, timers
from ..sync import Guard, Session, awaiting
from .coroutines import count_threads
from .spans import span

#: The shortest time between two warnings about refused locks, in seconds.
WARNING_SECONDS = 60.0
#: A longer hold is logged, unless the lock has a `max_time`.
LONG_HOLD_SECONDS = 60.0

#: Has one item while a SIGTERM waits for the open locks, and the main thread has not got its exit.
postponed_exit: list[None] = []

_log = logging.getLogger("tenure")


class Locks:
    """Takes the locks of one process, and knows the open ones. Durations are in seconds."""

    def __init__(self, session: Session) -> None:
        #: The locks that are held.
        self.open: set[Lock] = set()
        #: Whether the process only waits for its open locks before it stops.
        self.is_closed = False
        #: The earliest time of the next warning, on `native.monotonic()`.
        self.warns_at = 0.0
        self._session = session

    def hold(self, name: str, ttl: float, timeout: float) -> Guard:
        """Blocks until the lease is held."""
        return self._session.hold(name, ttl=ttl, timeout=timeout)

    async def hold_async(self, name: str, ttl: float, timeout: float) -> Guard:
        """Waits until the lease is held."""
        return await awaiting.hold(self._session, name, ttl, timeout)


class Lock:
    """Created by `service.lock`. It serves one `with` or `async with` block."""

    def __init__(
        self,
        locks: Callable[[], Locks],
        name: str,
        ttl: float,
        timeout: float,
        max_time: float | None,
    ) -> None:
        #: The name of the lease.
        self.name = name
        self._find_locks, self._ttl, self._timeout = locks, ttl, timeout
        self._max_time = max_time
        self._is_used = False
        frame = inspect.currentframe()
        caller = frame and frame.f_back and frame.f_back.f_back
        #: The file and line that have called `service.lock`.
        self._place = (caller.f_code.co_filename, caller.f_lineno) if caller else ("", 0)
        del frame  # Otherwise this cycle would keep the caller's frame.

    def __enter__(self) -> Guard:
        if native.running_loop() is not None:
            raise RuntimeError("this lock would block the event loop: write `async with`")
        locks, guard = self._begin(), None
        try:
            with span("tenure.lock.wait", self.name):
                self._check_open()
                guard = locks.hold(self.name, self._ttl, self._timeout)
            return self._open(guard).__enter__()
        except BaseException as error:
            self._fail(error, guard)
            raise

    def __exit__(
        self,
        kind: type[BaseException] | None,
        error: BaseException | None,
        trace: TracebackType | None,
    ) -> None:
        try:
            self._guard.__exit__(kind, error, trace)
        finally:
            self._close()

    async def __aenter__(self) -> Guard:
        locks, guard = self._begin(), None
        try:
            with span("tenure.lock.wait", self.name):
                self._check_open()
                guard = await locks.hold_async(self.name, self._ttl, self._timeout)
            count_threads()
            self._block = awaiting.AsyncBlock(self._open(guard))
            return guard
        except BaseException as error:
            self._fail(error, guard)
            raise

    async def __aexit__(
        self,
        kind: type[BaseException] | None,
        error: BaseException | None,
        trace: TracebackType | None,
    ) -> None:
        try:
            await self._block.leave(error)
        finally:
            self._close()

    def _begin(self) -> Locks:
        # Two threads that shared this object could release each other's grants after a loss.
        if self._is_used:
            raise RuntimeError("this lock has served a block: call service.lock for each block")
        self._is_used = True
        self._locks = self._find_locks()
        return self._locks

    # In this order, a stop either waits for the block, or prevents it.
    def _open(self, guard: Guard) -> Guard:
        self._guard = guard
        guard._inner._grant.on_tick = self._check_age
        if self._max_time is not None and self._max_time <= timers.STEP_SECONDS:
            guard._runner.soon(self._check_age)
        self._locks.open.add(self)
        self._check_open()
        return guard

    def _close(self) -> None:
        self._guard._inner._grant.on_tick = None
        self._locks.open.discard(self)

    # A generator that its caller abandons never leaves its block.
    def _check_age(self) -> None:
        grant, limit = self._guard._inner._grant, self._max_time or LONG_HOLD_SECONDS
        if (left := limit - self._guard.held_for()) <= timers.STEP_SECONDS:
            grant.on_tick = None
            timers.call_later(max(left, 0), self._reach_limit, limit)

    def _reach_limit(self, limit: float) -> None:
        grant = self._guard._inner._grant
        if grant.lost():
            return
        hold = "its block at {}:{} has run for {:g} s".format(*self._place, limit)
        if self._max_time is None:
            _log.warning(
                "the lock %r is still held: %s. If it hangs, pass max_time", self.name, hold
            )
        else:
            grant.doom(Lost(grant.belief.token, "timed_out", hold))

    def _check_open(self) -> None:
        # Work that already runs under a lease may need a further lock in order to finish.
        if not self._locks.is_closed or blocks.enclosing_grants():
            return
        # An exit would cancel the blocks of the other tasks on this thread's loop.
        is_alone = native.running_loop() is None or self._locks.open <= {self}
        is_main = threading.current_thread() is threading.main_thread()
        if is_main and is_alone and take_postponed_exit():
            raise SystemExit(terminate.EXIT_CODE)
        raise Unavailable(f"the lock {self.name!r} was not taken: this process is stopping")

    def _fail(self, error: BaseException, unused: Guard | None) -> None:
        if unused is not None:
            unused._runner.soon(lambda: _release(unused))
        self._locks.open.discard(self)
        if isinstance(error, NestedHold):  # The session's advice names an option of `hold`.
            error.args = (
                f"this code runs under the lock {self.name!r} already: take it only once",
            )
        if not isinstance(error, TenureError) or (failure := not_acquired(error)) is None:
            return
        # A view answers NotAcquired with "try again", which would hide a wrong credential.
        is_refused = isinstance(error, Refused) and not isinstance(failure, Busy)
        if is_refused and native.monotonic() >= self._locks.warns_at:
            self._locks.warns_at = native.monotonic() + WARNING_SECONDS
            _log.warning("the lock %r was refused: %s", self.name, error)
        raise failure.with_traceback(error.__traceback__) from None


def take_postponed_exit() -> bool:
    """True for only one caller, who must make the main thread exit."""
    try:
        postponed_exit.pop()
    except IndexError:
        return False
    return True


def _release(guard: Guard) -> None:
    with contextlib.suppress(Unavailable):  # The session is closed.
        guard._inner._grant.give_up("release", {})
