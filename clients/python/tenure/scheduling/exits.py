"""Keeps a scheduled job's own `sys.exit` or CancelledError from ending its schedule silently.

A script that becomes a job often ends with `sys.exit(main())`, and so do argparse and click. As
under cron, code 0 is a success, and any other is a failure. In the main thread, that failure also
ends the program. The exit of a shutdown passes through.
"""

import asyncio
import contextlib
import logging
import sys
import threading
from collections.abc import Callable
from typing import TypeGuard

from ..guard import Guard
from ..runtime import signals
from .sigterm_watch import SigtermWatch

_log = logging.getLogger("tenure")


class JobFailure(Exception):
    """Replaces its cause, which is not an `Exception` and would count as an interruption."""


def ends_program(error: BaseException | None) -> TypeGuard[SystemExit]:
    """Whether a job's own exit must be raised again, after its run was reported as failed."""
    is_failure = isinstance(error, SystemExit) and error.code not in (None, 0)
    return is_failure and threading.current_thread() is threading.main_thread()


class ExitFilter:
    """Surrounds one run, inside its guard's block. `is_stopping` says whether the schedule's
    caller has been told to end."""

    def __init__(self, guard: Guard, is_stopping: Callable[[], bool]) -> None:
        self._guard = guard
        self._is_stopping = is_stopping
        self._outer_error = sys.exception()
        #: The exit that the job has raised without a shutdown.
        self._own_exit: SystemExit | None = None

    def hidden_exit(self, error: BaseException) -> BaseException | None:
        """The exit that must end the schedule, if this error has replaced one."""
        found = signals.exit_in(error, self._outer_error)
        return None if found is self._own_exit and not ends_program(found) else found

    def __enter__(self) -> None:
        self._watch = SigtermWatch()

    def __exit__(self, _kind: object, error: BaseException | None, _trace: object) -> bool:
        with contextlib.closing(self._watch):
            if self._is_stopping() or self._guard._channel.is_inherited():
                return False
            found = signals.exit_in(error, self._outer_error)
            if isinstance(found, SystemExit) and not self._is_shutdown(found):
                self._own_exit = found
            is_own_exit = error is not None and error is self._own_exit
            if is_own_exit and signals.is_clean_exit(error) and self._can_succeed():
                return True
            if is_own_exit or isinstance(error, asyncio.CancelledError):
                raise JobFailure from error
            return False

    def _can_succeed(self) -> bool:
        return not self._guard._needs_ending() or not self._watch.may_have_arrived()

    def _is_shutdown(self, error: SystemExit) -> bool:
        if signals.is_from_signal(error) or self._watch.has_arrived():
            return True
        # Only an exit of the main thread can end the program.
        if self._watch.is_blind() and threading.current_thread() is threading.main_thread():
            _log.error(
                "sys.exit ends the schedule of the job %r, because a SIGTERM handler that was set "
                "during the run may have caused it: set the handler before the call of `schedule`",
                self._guard.name,
            )
            return True
        return False
