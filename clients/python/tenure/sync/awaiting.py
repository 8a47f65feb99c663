"""A lock of a blocking session, for a coroutine on the program's event loop.

The session's thread takes and extends the lease, so a blocked loop does not lose it. The steps are
those of `Runner.call` and of a guard's `with` block, but the caller awaits them.
"""

import asyncio
import contextlib
from collections.abc import Awaitable, Callable

from .. import guard
from ..connections.call import DEADLINE_SECONDS
from ..connections.failover import CLOSED
from ..outcome import Unavailable, Unknown
from ..runtime import timers
from . import green
from .deadline import Deadline, wait_limit
from .guard import Guard
from .runner import Call, Runner
from .session import Session


async def hold(session: Session, name: str, ttl: float, timeout: float) -> Guard:
    """Like `session.hold`. The other tasks of this thread queue like any client."""

    def take() -> Awaitable[guard.Guard]:
        return session._inner.hold(name, ttl=ttl, timeout=timeout, owned=False)

    def discard(unused: guard.Guard) -> None:
        unused._grant.give_up("release", {})

    held = await _call(session._runner, take, wait_limit(timeout), discard)
    return session._wrap_guard(held)


def enter(held: Guard) -> None:
    """Begins the guard's block."""
    held._runner.blocks[held._inner._open_block(held._inner._new_block())] = green.caller()


async def leave(held: Guard, error: BaseException | None) -> None:
    """Ends the block, which has raised `error`, if any. The release survives a cancellation."""
    inner = held._inner
    block = inner._close_block(inner._current_block())
    try:
        loss = await _call(held._runner, lambda: inner._finish(block, error), DEADLINE_SECONDS)
    except Unavailable, Unknown:  # As after any failed release, the grant ends at its ttl.
        loss = inner._loss()
    finally:
        held._runner.leave(block)
    if loss is not None:
        loss.raise_or_note(error)


# A call without `discard` is a release.
async def _call[Result](
    runner: Runner,
    work: Callable[[], Awaitable[Result]],
    limit: float,
    discard: Callable[[Result], None] | None = None,
) -> Result:
    thread, caller = runner._start(), green.caller()
    loop = asyncio.get_running_loop()
    wakeup = loop.create_future()

    def wake(_: object) -> None:
        with contextlib.suppress(RuntimeError):  # The program's loop is closed.
            loop.call_soon_threadsafe(lambda: timers.wake(wakeup))

    call = Call(lambda: runner._serve(work, caller, False), wake, discard, discard is None)
    deadline = Deadline(limit, runner.soon)
    try:
        runner.soon(call.begin)
        while (task := call.task) is None or not task.done():
            if not thread.is_alive():
                raise Unavailable(CLOSED)
            if deadline.is_missed():
                raise deadline.error(thread, may_take_effect=True)
            wakeup = loop.create_future()
            pause = min(deadline.until_check(), timers.STEP_SECONDS)
            cancel_timer = timers.call_later(pause, timers.wake, wakeup)
            try:
                await wakeup
            finally:
                cancel_timer()
        if task.cancelled():
            raise Unavailable(CLOSED)
        return task.result()
    except BaseException:
        runner.soon(call.abandon)
        raise
