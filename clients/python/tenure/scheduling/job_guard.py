"""What the guards of all jobs share: a job that has received a cancellation is no success.

The job receives a stop through a cancellation, or by asking its guard.
A job that ends without having received it has done all its work.
"""

import asyncio
import contextlib
import logging
import threading
from typing import Self

from ..belief import Lost
from ..guard import Guard
from ..leases import blocks
from ..leases.blocks import Block
from ..leases.grant import Grant
from ..outcome import Interrupted, TenureError
from ..runtime import timers
from ..runtime.signals import is_clean_exit
from .sigterm_watch import SigtermWatch

_CANCELLED = "a signal or its caller cancelled it"

_log = logging.getLogger("tenure")


class JobGuard(Guard):
    """The guard of a job's lease."""

    def __init__(self, grant: Grant, finish_within: float = 0.0) -> None:
        super().__init__(grant)
        self._finish_within = finish_within
        #: When a shutdown cancels the job, in holder time. None unless a shutdown waits for it.
        self._finish_by: int | None = None
        #: The end of `max_time`, in holder time.
        self._limit_at: int | None = None
        #: The cancellation that the job has received.
        self._received: Lost | None = None
        #: The tasks that may end the job, each with its number of cancellations before the job.
        self._tasks: dict[asyncio.Task[object], int] = {}
        #: One for each open `with` block.
        self._sigterm_watches: dict[Block, SigtermWatch] = {}
        grant.began = self._channel.clock.now()
        self._follow_task()

    @property
    def ending(self) -> Lost | None:
        if interruption := self._interruption():
            return interruption.lost
        return next((grant.belief.doom for grant in self._grants if grant.belief.doom), None)

    async def done(self) -> None:
        ended = self._error()
        self._check_task()
        failure = await self._end_job(None)
        if error := ended or failure or self._received_error():
            raise error

    async def _end_job(self, error: BaseException | None) -> TenureError | None:
        """Ends a job that has raised `error`, if any. Returns what its caller must learn."""
        raise NotImplementedError

    async def _finish(self, block: Block, error: BaseException | None) -> TenureError | None:
        if not block.releases:
            return await super()._finish(block, error)
        self._check_task()
        return await self._finish_job(error) or self._received_error()

    async def _finish_job(self, error: BaseException | None) -> TenureError | None:
        """Ends the job at the end of its outermost block."""
        raise NotImplementedError

    def _limit_time(self, max_time: float) -> None:
        """Stops the job `max_time` seconds from now."""
        ends = self._limit_at = self._channel.after(max_time)

        async def watch() -> None:
            await self._channel.sleep_until(ends)
            reason = f"it has run for its max_time of {max_time:.12g} s"
            self._grant.stop_work("timed_out", reason)
            # The work may be stuck in a call that no cancellation ends, so log before its end.
            message = "occurrence %s: the job %r must stop: %s"
            _log.warning(message, self.occurrence, self.name, reason)

        self._grant.listeners.append(asyncio.create_task(watch()).cancel)

    def _shut_down(self, why: str = "cancelled", reason: str = _CANCELLED) -> None:
        """Stops the job after its `finish_within`, which counts from the first call."""
        if not self._finish_within:
            self._grant.stop_work(why, reason)
        elif self._finish_by is None:
            self._finish_by = self._channel.after(self._finish_within)
            cancel = timers.call_later(self._finish_within, self._grant.stop_work, why, reason)
            self._grant.listeners.append(cancel)

    def _is_running(self, closer: object) -> bool:
        """Whether a close by this task or thread must wait for the job. Thread-safe."""
        if all(grant.lost() for grant in self._grants):
            return False
        if self._blocks or self._grant.runs:
            return True
        owner = None if self._grant.owner is closer else self._grant.owner
        if isinstance(owner, threading.Thread):
            return owner in threading.enumerate()
        return isinstance(owner, asyncio.Task) and not owner.done()

    def _note_cancellation(self) -> None:
        """Records that a signal or the caller has cancelled the job, unless that has ended."""
        if self._received is None and not self._error():
            self._received = Lost(self.token, "cancelled", _CANCELLED)

    def _interrupted_by(self, stop: Lost) -> Interrupted:
        self._received = self._received or stop
        return Interrupted(self.name, self._received)

    def _received_error(self) -> Interrupted | None:
        return None if self._received is None else Interrupted(self.name, self._received)

    def _open_block(self, block: Block) -> Block:
        super()._open_block(block)
        self._sigterm_watches[block] = SigtermWatch()
        return block

    def _failure(self, block: Block, error: BaseException | None) -> BaseException | None:
        if block not in self._sigterm_watches:  # `ExitStack.push` ends a block without opening it.
            return error
        with contextlib.closing(self._sigterm_watches.pop(block)) as watch:
            if not block.releases or not is_clean_exit(error):
                return error
            self._check_task()
            # An exit that is no success must still end the program, and not become LeaseLost.
            return error if self._received or self._error() or watch.may_have_arrived() else None

    def _has_handled_loss(self, _block: Block) -> bool:
        return False

    async def __aenter__(self) -> Self:
        self._follow_task()
        return await super().__aenter__()

    def _follow_task(self) -> None:
        if isinstance(task := blocks.caller(), asyncio.Task):
            self._tasks.setdefault(task, task.cancelling())

    def _check_task(self) -> None:
        task = asyncio.current_task() if self._tasks else None  # A thread has no loop.
        if task in self._tasks and task.cancelling() > self._tasks[task]:
            self._note_cancellation()
