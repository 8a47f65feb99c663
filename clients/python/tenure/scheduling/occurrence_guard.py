"""The guard of a named occurrence. It holds the job's lease and the marker, and ends the job.

    end both beliefs ──▶ release the marker ──▶ report the outcome ──▶ release the job's lease

The marker goes first, so that a crash during the other steps cannot repeat a successful job. After
a failure, the report goes first, so that the cluster counts it before the next waiter asks to start.
The steps are background tasks, which continue if the caller is cancelled.
"""

import asyncio
import logging
from typing import NamedTuple

from ..connections.call import DEADLINE_SECONDS
from ..leases.grant import Grant, cooldown_fields, refusal_of, reported_loss
from ..outcome import TenureError, Unknown, explained
from ..results import Fields
from ..runtime import timers
from ..runtime.clock import MS, SECOND
from . import reasons
from .job_guard import JobGuard
from .occurrence import Occurrence
from .report import attempt_fields, report

#: How long a caller waits for the report and the plain releases together, in seconds.
END_SECONDS = DEADLINE_SECONDS + 1
#: A job that ends this long after its time limit has ignored the cancellation, in seconds.
OVERRUN_SECONDS = 0.5

Failures = list[tuple[Grant, TenureError]]

_log = logging.getLogger("tenure")


class EndReport(NamedTuple):
    """How an attempt has ended."""

    outcome: str
    reason: str | None


class OccurrenceGuard(JobGuard):
    """The guard of the job's lease. The loss of the marker counts as the loss of that lease."""

    def __init__(self, grant: Grant, marker: Grant, occurrence: Occurrence) -> None:
        super().__init__(grant, occurrence.finish_within)
        self.occurrence = occurrence.key
        self._grants = (grant, marker)
        self._marker, self._rules = marker, occurrence
        #: The fields that all reports of this attempt share.
        self._attempt = attempt_fields(occurrence)
        #: Whether the steps that end the job have begun.
        self._is_concluded = False
        marker.is_job = True
        grant.listeners.append(self._report_close)

    @property
    def safe_until(self) -> int:
        return min(grant.safe_until for grant in self._grants)

    async def _report_start(self) -> None:
        await report(self._grant, self._rules, self._attempt)

    async def _abort_start(self, error: BaseException | None) -> None:
        await self._conclude(self._end_report("terminated", error), 0, "release", {})

    def _mark_early(self) -> asyncio.Task[TenureError | None] | None:
        """Starts the marker's release for `at_most_once`. None if the marker is already lost."""
        self._grants = (self._grant,)
        return self._marker.give_up("release", cooldown_fields(self._rules.remember_ms))

    def _needs_ending(self) -> bool:
        return not self._is_concluded and not self._channel.links.closed

    async def _finish_job(self, error: BaseException | None) -> TenureError | None:
        self._is_finished = True
        if isinstance(error, Exception) and not self._is_concluded:
            is_marked = self._rules.at_most_once or self._rules.count_failures
            error.add_note(self._rules.how_to_repeat(is_marked))
        return await self._end_job(error)

    async def _give_up(self, verb: str, fields: Fields) -> Failures:
        self._check_task()
        is_stopped = self._error() or self._received
        end = self._end_report("terminated" if is_stopped else "failed", None)
        return await self._conclude(end, 0, verb, fields)

    async def _end_job(self, error: BaseException | None) -> TenureError | None:
        rules = self._rules
        if self._error() or self._received or not isinstance(error, Exception | None):
            outcome, counts = "terminated", False
        elif error is None:
            outcome, counts = "succeeded", True
        else:
            outcome, counts = "failed", rules.count_failures
        cooldown_ms = rules.remember_ms if counts and not rules.at_most_once else 0
        end = self._end_report(outcome, error)
        for grant, failure in await self._conclude(end, cooldown_ms, "release", {}):
            lost = reported_loss(grant.belief.token, refusal_of(failure))
            if cooldown_ms and grant is self._marker:
                return explained(
                    grant.error(lost) if lost else failure,
                    f"the job {rules.name!r} ran, but its occurrence {rules.key!r} may run again, "
                    "because the cluster has not confirmed the marker's cooldown",
                )
            # The extends stop with the job, so a lease can expire harmlessly before its release.
            if not cooldown_ms and lost and lost.why != "expired":
                return grant.error(lost)
        return self._loss()

    async def _conclude(
        self, end: EndReport, cooldown_ms: int, verb: str, fields: Fields
    ) -> Failures:
        """Runs the module's steps once. `verb` and `fields` end the grant of the job's lease."""
        if not self._needs_ending():
            return []
        self._channel.check_usable()
        self._is_concluded = True
        self._warn_of_overrun()
        is_failure = end.outcome in ("failed", "timed_out") and not cooldown_ms
        if is_failure:
            reporting = self._report_end(end)
            first = self._marker.give_up("release", {}, after=reporting)
        else:
            first = self._marker.give_up("release", cooldown_fields(cooldown_ms))
            reporting = self._report_end(end, after=first)
        last = self._grant.give_up(verb, fields, after=reporting)
        if first is not None and cooldown_ms:
            await asyncio.wait([first])
        if steps := [step for step in (first, reporting, last) if step and not step.done()]:
            await timers.wait(steps, END_SECONDS)
        return [
            (grant, error)
            for grant, call in ((self._marker, first), (self._grant, last))
            if call and (error := call.result() if call.done() else Unknown(1, None))
        ]

    def _end_report(self, outcome: str, error: BaseException | None) -> EndReport:
        ended = self._error()
        lost = self._received or (ended.lost if ended else self._grant.belief.doom)
        if outcome == "terminated" and lost:
            if lost.why == "timed_out":
                outcome = "timed_out"
            return EndReport(outcome, reasons.of_interruption(lost, self._rules.max_time_ms))
        if error is None:
            return EndReport(outcome, None)
        return EndReport(outcome, reasons.of_error(error, self._rules.report_messages))

    def _report_end(
        self, end: EndReport, after: asyncio.Task[TenureError | None] | None = None
    ) -> asyncio.Task[None]:
        ran_ms = (self._channel.clock.now() - self._grant.began) // MS
        fields = self._attempt | {"outcome": end.outcome, "ran_ms": ran_ms}

        async def send() -> None:
            if after is not None:
                await asyncio.wait([after])
            await report(self._grant, self._rules, fields, end.reason)

        return self._channel.spawn(send())

    def _warn_of_overrun(self) -> None:
        if self._limit_at is None or self._received is None or self._received.why != "timed_out":
            return
        late = (self._channel.clock.now() - self._limit_at) / SECOND
        if late >= OVERRUN_SECONDS:
            message = (
                "occurrence %s: the job %r ignored its cancellation for %.1f s, and stays timed out"
            )
            if not self._rules.at_most_once:
                message += ". Other replicas repeat it, unless a schedule's `attempts` limits that"
            _log.warning(message, self.occurrence, self.name, late)

    # A closing session ends both grants. Without a report, the job would look like a crash.
    def _report_close(self) -> None:
        if self._channel.is_closing and self._needs_ending():
            self._is_concluded = True
            end = EndReport("terminated", reasons.SHUTDOWN)
            self._report_end(self._end_report("terminated", None) if self._received else end)
