"""The loop of a blocking `session.schedule`, which runs the work in the calling thread."""

import asyncio
import contextlib
import functools
from collections.abc import Callable
from typing import cast

from .. import guard
from ..outcome import Unavailable
from ..scheduling.exits import ExitFilter
from ..scheduling.schedule import Schedule
from . import shutdown
from .guard import Guard, ScheduledRun
from .runner import Runner


def run_schedule(
    schedule: Schedule,
    runner: Runner,
    wrap: Callable[[guard.Guard], Guard],
    work: Callable[[ScheduledRun], object],
) -> None:
    """Returns when the session closes, or the work has swallowed the exit of a shutdown."""
    # Unavailable: the session is closed, or this process is a forked child of the work.
    with contextlib.suppress(Unavailable):
        while not shutdown.is_stopping():
            inner = runner.call(schedule.next_guard, discard=_discard, connects=False)
            if inner is None:
                return
            exits = ExitFilter(inner, runner.is_caller_stopping)
            shut_down = functools.partial(runner.soon, inner._shut_down)
            with shutdown.sparing(shutdown.SparedJob(inner._finish_within, shut_down)):
                try:
                    with wrap(inner) as held, exits:
                        held._run(
                            functools.partial(work, cast(ScheduledRun, held)), is_supervised=True
                        )
                except (Exception, asyncio.CancelledError) as error:
                    schedule.log_failure(inner, error)
                    if replaced := exits.hidden_exit(error):
                        raise replaced from None


def _discard(unused: guard.Guard | None) -> None:
    for grant in unused._grants if unused else ():
        grant.give_up("release", {})
