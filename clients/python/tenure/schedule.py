"""One call of `session.schedule`. The cluster computes the occurrences.

    ask the cluster ──┬─ one is due ──▶ once_for ──▶ the work runs ──┐
        ▲             └─ none is due ──▶ sleep ──────────────────────┤
        └────────────────────────────────────────────────────────────┘

Each request repeats the last response's `after_ms`, so a call tries each occurrence once.
"""

import asyncio
import contextlib
import inspect
import logging
import time
from collections.abc import Awaitable, Callable
from dataclasses import replace
from datetime import UTC, datetime

from .arguments import Duration, limit_seconds, margin_seconds, seconds
from .cancel import CancelScope
from .clock import MS
from .guard import Guard
from .jobs import Jobs
from .leadership import is_permanent, retry
from .occurrence import Occurrence
from .once import check_version
from .outcome import Done, Interrupted, LeaseLost, TenureError, Unavailable
from .request import Request
from .results import Fields
from .version import SCHEDULES_SINCE

#: Thousands of schedules that each read the clock every second would keep a small machine busy.
SLEEP_STEP_SECONDS = 10.0

_log = logging.getLogger("tenure")


class Schedule:
    """`Session.schedule` describes the arguments. `new_request` draws an instance for each run."""

    def __init__(
        self,
        session: Jobs,
        new_request: Callable[[], Request],
        *,
        cron: str,
        zone: str,
        catch_up: Duration | None,
        max_time: Duration | None,
        at_most_once: bool,
        holder: str | None,
        stop_margin: Duration | None,
    ) -> None:
        if not isinstance(cron, str) or not isinstance(zone, str):
            raise TypeError(
                f'cron is {cron!r}, and zone is {zone!r}: give strings, such as "0 3 * * *" and '
                '"Europe/London"'
            )
        request = new_request()
        ttl = request.ttl_ms / 1_000
        self._session = session
        self._channel = session._channel
        self._turns = session._state.turns
        self._new_request = new_request
        self._name = request.name
        self._holder = holder
        self._at_most_once = at_most_once
        self._max_time = limit_seconds(max_time)
        self._margin = ttl / 5 if stop_margin is None else margin_seconds(stop_margin, ttl)
        #: The fields of the next request, without `now_ms`.
        self._body: Fields = {
            "namespace": request.namespace,
            "name": request.name,
            "cron": cron,
            "zone": zone,
            "repeat": True,
            "started_ms": time.time_ns() // MS,
        }
        if catch_up is not None:
            self._body["catch_up_ms"] = round(seconds("catch_up", catch_up) * 1_000)

    async def run(self, work: Callable[[Guard], Awaitable[object]]) -> None:
        """The loop of the asyncio API."""
        await self._turns.pace()
        caller = CancelScope()

        async def call(guard: Guard) -> None:
            started: object = work(guard)
            if inspect.isawaitable(started):
                await started
            else:
                # Its work is done. After an error, every other replica would repeat it.
                _log.warning(
                    "the job %r blocks the event loop, which extends its lease: "
                    "pass tenure.in_thread(function), or use `async def`",
                    self._name,
                )

        async def run_next() -> bool:
            if (guard := await self.next_guard()) is None:
                return False
            try:
                async with guard:
                    await guard.run(call, guard)
            except (Exception, asyncio.CancelledError) as error:
                if isinstance(error, Exception) or not caller.is_ending():
                    self.log_failure(guard, error)
            return True

        # Each run has its own task. Some libraries implement a timeout by cancelling the current
        # task, and that must not end the schedule.
        while await asyncio.create_task(run_next()):
            if caller.is_ending():
                raise asyncio.CancelledError

    async def next_guard(self) -> Guard | None:
        """Waits until this process may run an occurrence. None once the session closes."""
        channel = self._channel
        with contextlib.suppress(Unavailable), self._session._taking(is_job=True):
            channel.check_usable()  # A forked child of the work must not continue the schedule.
            while (step := await retry(channel, self._poll)) is not None:
                if isinstance(step, Guard):
                    return step
                with channel.waiting():
                    await channel.sleep_until(channel.after(step), SLEEP_STEP_SECONDS)
        return None

    def log_failure(self, guard: Guard, error: BaseException) -> None:
        """Reports the error of a run, which has no caller to raise it to."""
        if not isinstance(error, LeaseLost) or error.lost.token != guard.token:
            message = "the job %r failed for %s: %r"
            _log.error(message, self._name, guard.occurrence, error, exc_info=error)
        elif isinstance(error, Interrupted):
            _log.warning("occurrence %s: %s", guard.occurrence, error)
        else:
            guard._grant.warn(error)

    # Returns the guard of a due occurrence, or the seconds until the next poll.
    async def _poll(self) -> Guard | float:
        async with self._turns.take() as limit_turn:
            response = await self._ask()
            for warning in response.get("warnings", ()):
                _log.warning("%s", warning)
            self._body["after_ms"] = response["after_ms"]
            if not response.get("due"):
                return float(response["wait_ms"] / 1_000)
            limit_turn()
            return await self._take(response) or 0.0

    async def _ask(self) -> Fields:
        with self._channel.waiting():
            # This waits through an outage, so the wall clock is read after it.
            await check_version(self._channel, None, SCHEDULES_SINCE, "a schedule")
            return await self._channel.ask("schedule", **self._body, now_ms=time.time_ns() // MS)

    # None if the occurrence is done, or this process has given it up.
    async def _take(self, response: Fields) -> Guard | None:
        due = response["due"]
        remember = response["remember_ms"] / 1_000
        occurrence = replace(
            Occurrence.of(self._name, due["key"], remember, self._at_most_once, False),
            schedule={"cron": response["cron"], "zone": response["zone"]},
        )
        timeout = response["timeout_ms"] / 1_000
        try:
            guard = await self._session._take_occurrence(
                self._new_request(), occurrence, self._holder, timeout, self._margin, self._max_time
            )
        except TenureError as error:
            if is_permanent(error):
                raise
            if not isinstance(error, Done):
                _log.warning("the job %r has not started for %s: %s", self._name, due["key"], error)
            return None
        guard.scheduled_at = datetime.fromtimestamp(due["scheduled_at_ms"] / 1_000, UTC)
        return guard
