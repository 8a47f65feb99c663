"""One call of `session.schedule`. The cluster computes the occurrences.

ask the cluster ──┬─ one is due ──▶ once_for ──▶ the work runs ──┐
    ▲             └─ none is due ──▶ sleep ──────────────────────┤
    └────────────────────────────────────────────────────────────┘

This loop also retries a job: after a failed run, the cluster offers the same occurrence again.
"""

import asyncio
import contextlib
import inspect
import logging
from collections.abc import Awaitable, Callable
from dataclasses import replace
from datetime import UTC, datetime
from typing import Protocol, cast

from ..configuration.arguments import (
    Duration,
    check_schedule,
    limit_seconds,
    margin_seconds,
    retry_fields,
    seconds,
)
from ..connections.channel import Channel
from ..guard import Guard, ScheduledRun
from ..leases.request import Request
from ..leases.retry import is_permanent, retry
from ..leases.turns import Turns
from ..outcome import Done, Interrupted, LeaseLost, TenureError, Unavailable
from ..results import Fields
from ..runtime import timers
from ..runtime.cancel import CancelScope
from ..runtime.terminate import Termination
from .exits import ExitFilter, JobFailure, ends_program
from .job_guard import JobGuard
from .occurrence import Occurrence
from .occurrence_start import Skipped
from .planner import Planner

Work = Callable[[ScheduledRun], Awaitable[object]]

_log = logging.getLogger("tenure")


class HostState(Protocol):
    """What a schedule needs from its session's state."""

    turns: Turns
    termination: Termination | None

    def is_finishing(self) -> bool: ...


class Host(Protocol):
    """What a schedule needs from its session."""

    @property
    def _channel(self) -> Channel: ...

    @property
    def _state(self) -> HostState: ...

    def _taking(self, is_job: bool) -> contextlib.AbstractContextManager[None]: ...

    async def _take_occurrence(
        self,
        request: Request,
        occurrence: Occurrence,
        holder: str | None,
        timeout: Duration | None,
        stop_margin: Duration | None,
    ) -> JobGuard: ...


class Schedule:
    """`Session.schedule` describes the arguments. `new_request` draws an instance for each run."""

    def __init__(
        self,
        session: Host,
        new_request: Callable[[], Request],
        *,
        cron: str,
        zone: str,
        catch_up: Duration | None,
        max_time: Duration | None,
        attempts: int | None,
        retry_after: Duration | None,
        finish_within: Duration,
        report_messages: bool,
        at_most_once: bool,
        holder: str | None,
        stop_margin: Duration | None,
    ) -> None:
        check_schedule(cron, zone)
        request = new_request()
        ttl = request.ttl_ms / 1_000
        self._session = session
        self._channel = session._channel
        self._state = session._state
        self._new_request = new_request
        self._name = request.name
        self._holder = holder
        self._at_most_once = at_most_once
        self._max_time = limit_seconds(max_time)
        self._margin = margin_seconds(stop_margin, ttl)
        self._attempts = attempts
        self._finish_within = seconds("finish_within", finish_within)
        self._report_messages = report_messages
        job = {"namespace": request.namespace, "name": request.name, "cron": cron, "zone": zone}
        catch_up_ms = None if catch_up is None else round(seconds("catch_up", catch_up) * 1_000)
        retries = retry_fields(attempts, retry_after, at_most_once)
        self._planner = Planner(self._channel, job, catch_up_ms, retries)
        #: The guard of the current run of the asyncio API.
        self._running: JobGuard | None = None

    async def run(self, work: Work) -> None:
        """The loop of the asyncio API."""
        await self._state.turns.pace()
        caller = CancelScope()
        # Each run has its own task. Some libraries implement a timeout by cancelling the current
        # task, and that must not end the schedule.
        while await self._await_run(asyncio.create_task(self._run_next(work, caller)), caller):
            if caller.is_ending():
                raise asyncio.CancelledError

    async def next_guard(self) -> JobGuard | None:
        """Waits until this process may run an occurrence. None once the session closes."""
        channel = self._channel
        with contextlib.suppress(Unavailable), self._session._taking(is_job=True):
            channel.check_usable()  # A forked child of the work must not continue the schedule.
            while (step := await retry(channel, self._poll)) is not None:
                if isinstance(step, JobGuard):
                    return step
                await self._planner.sleep(step)
        return None

    def log_failure(self, guard: Guard, error: BaseException) -> None:
        """Reports the error of a run, which has no caller to raise it to."""
        if isinstance(error, JobFailure):
            error = error.__cause__ or error
        grants = {grant.belief.token: grant for grant in guard._grants}
        if not isinstance(error, LeaseLost) or error.lost.token not in grants:
            message = "the job %r failed for %s: %r"
            _log.error(message, self._name, guard.occurrence, error, exc_info=error)
        elif isinstance(error, Interrupted):
            _log.warning("occurrence %s: %s", guard.occurrence, error)
        else:
            grants[error.lost.token].warn(error)

    # Returns whether the session is still open.
    async def _await_run(self, task: asyncio.Task[bool], caller: CancelScope) -> bool:
        try:
            return await (asyncio.shield(task) if self._finish_within else task)
        except asyncio.CancelledError:
            if not caller.is_ending():
                return True
            if self._running is None:
                task.cancel()
            else:
                self._shut_down(self._running, task)
            await task  # A second cancellation reaches the work at once.
            raise

    def _shut_down(self, guard: JobGuard, task: asyncio.Task[bool]) -> None:
        # The guard stops only work that holds its leases. The run may be past that point: after
        # `guard.done`, or while it waits through an outage to record its success.
        def cancel_if_released() -> None:
            if guard._grant.is_given_up and not task.cancelling():
                task.cancel()

        cancel_timer = timers.call_later(self._finish_within, cancel_if_released)
        task.add_done_callback(lambda _: cancel_timer())
        guard._shut_down()

    async def _run_next(self, work: Work, caller: CancelScope) -> bool:
        if (guard := await self.next_guard()) is None:
            return False
        self._running = guard
        try:
            async with guard:
                await self._run_work(work, guard, caller)
        except (Exception, asyncio.CancelledError) as error:
            if isinstance(error, Exception) or not caller.is_ending():
                self.log_failure(guard, error)
            if isinstance(error, JobFailure) and ends_program(error.__cause__):
                raise error.__cause__ from None
        finally:
            self._running = None
        return True

    async def _run_work(self, work: Work, guard: Guard, caller: CancelScope) -> None:
        run = CancelScope()
        with ExitFilter(guard, is_stopping=lambda: run.is_ending() and caller.is_ending()):
            try:
                await guard.run(self._call, work, guard)
                if run.is_ending() and not caller.is_ending():
                    raise asyncio.CancelledError("the job has cancelled its own task")
            finally:
                # That is a failure. As an interruption, it would be repeated despite `attempts`.
                while run.is_ending() and not caller.is_ending():
                    run.task.uncancel()

    async def _call(self, work: Work, guard: Guard) -> None:
        started: object = work(cast(ScheduledRun, guard))
        if inspect.isawaitable(started):
            await started
        else:
            # Its work is done. After an error, every other replica would repeat it.
            _log.warning(
                "the job %r blocks the event loop, which extends its lease: "
                "pass tenure.in_thread(function), or use `async def`",
                self._name,
            )

    # Returns the guard of a due occurrence, or the seconds until the next poll.
    async def _poll(self) -> JobGuard | float:
        async with self._state.turns.take() as limit_turn:
            response = await self._planner.next_plan()
            if not response.get("due"):
                return float(response["wait_ms"] / 1_000)
            limit_turn()
            return await self._take(response) or 0.0

    async def _may_start(self, key: str) -> bool:
        # After SIGTERM, the session stays open while the job of another schedule finishes.
        termination = self._state.termination
        if termination and termination.is_asked and self._state.is_finishing():
            return False
        return await self._planner.may_start(key)

    # None if the occurrence is done, or this process has given it up.
    async def _take(self, response: Fields) -> JobGuard | None:
        due = response["due"]
        remember = response["remember_ms"] / 1_000
        occurrence = replace(
            Occurrence.of(self._name, due["key"], remember, self._at_most_once, False),
            schedule={"cron": response["cron"], "zone": response["zone"]},
            max_time=self._max_time,
            attempts=self._attempts,
            finish_within=self._finish_within,
            report_messages=self._report_messages,
            may_start=self._may_start,
        )
        timeout = response["timeout_ms"] / 1_000
        try:
            guard = await self._session._take_occurrence(
                self._new_request(), occurrence, self._holder, timeout, self._margin
            )
        except Done, Skipped:
            return None
        except TenureError as error:
            if is_permanent(error):
                raise
            _log.warning("the job %r has not started for %s: %s", self._name, due["key"], error)
            return None
        guard.scheduled_at = datetime.fromtimestamp(due["scheduled_at_ms"] / 1_000, UTC)
        return guard
