"""Runs the work of one term of the asyncio API."""

import asyncio
import inspect
from collections.abc import Awaitable, Callable

from ..configuration.arguments import WrongWork
from ..guard import Guard
from ..leases import blocks
from ..leases.blocks import Block
from .terms import Term, log_cancelled


class Returned[Result]:
    """The work has returned during its term. Its result can be None."""

    def __init__(self, result: Result) -> None:
        self.result = result


async def run_term[Result](
    term: Term, cancelled: asyncio.Event, work: Callable[[Guard], Awaitable[Result]]
) -> Returned[Result] | None:
    """Runs the work to its end. Returns None after a cancellation.

    The work has its own task, so that further cancellations do not cut its cleanup short."""
    returned: Returned[Result] | None = None
    failure: BaseException | None = None
    is_valid = False

    async def run() -> None:
        nonlocal returned, failure, is_valid
        block = Block(term.guard._grants, releases=False)
        blocks.enter(block)
        try:
            if not term.is_cancelled:
                started = work(term.guard)
                if not inspect.isawaitable(started):
                    raise WrongWork(
                        "lead needs an async function: for blocking work, pass "
                        "tenure.in_thread(function), or use tenure.sync"
                    )
                returned = Returned(await started)
        except BaseException as error:  # In a task, SystemExit would stop the loop at once.
            failure = error
        is_valid = term.is_valid()
        blocks.leave(block)

    task, interruption = asyncio.create_task(run()), None
    task.add_done_callback(lambda _: cancelled.set())
    try:
        await cancelled.wait()
    except asyncio.CancelledError as error:
        interruption = error
        term.cancel()
    if task.cancel():
        term.guard._repeat_cancellation(task)
    while not task.done():
        try:
            await asyncio.wait([task])
        except asyncio.CancelledError as error:
            interruption = error
    if failure is not None:
        if (is_valid and not interruption) or isinstance(failure, SystemExit | KeyboardInterrupt):
            raise failure
        if not isinstance(failure, asyncio.CancelledError):
            log_cancelled(term.guard.name, failure)
    if interruption is not None:
        raise interruption
    return returned if is_valid else None
