"""A schedule's questions to the cluster: what is due, and whether it may start.

The cluster decides about retries, interrupted occurrences, pauses and requested runs. The only
state here is the last response's `after_ms`, which the next request repeats.
"""

import logging
import time

from ..configuration.mistakes import warn_once
from ..connections.channel import Channel
from ..connections.version import PLANS_SINCE, SCHEDULES_SINCE
from ..outcome import Refused, TenureError, Unavailable
from ..results import Fields
from ..runtime import timers
from ..runtime.clock import MS
from .checks import check_version

#: Thousands of schedules that each read the clock every second would keep a small machine busy.
SLEEP_STEP_SECONDS = 10.0
#: How long a run holds its leases while `may_start` gets no response, in seconds.
VERDICT_SECONDS = 10.0

_log = logging.getLogger("tenure")


class Planner:
    """`job` has the fields `namespace`, `name`, `cron` and `zone`. `retries` has the fields that
    only `plan` and `may_start` accept."""

    def __init__(
        self, channel: Channel, job: Fields, catch_up_ms: int | None, retries: Fields
    ) -> None:
        self._channel = channel
        self._job = job
        self._name = job["name"]
        self._retries = retries
        #: The fields of the next request, without `now_ms`.
        self._body = job | {"repeat": True, "started_ms": _now_ms(), "catch_up_ms": catch_up_ms}
        #: Whether the last request was `plan`, and not the older `schedule`.
        self._used_plan = False
        self._has_logged_registration = False

    async def next_plan(self) -> Fields:
        """Asks what is due, and registers the job if the cluster asks for that."""
        with self._channel.waiting():
            # This waits through an outage, so the wall clock is read after it.
            await check_version(self._channel, None, SCHEDULES_SINCE, "a schedule")
            plan = await self._ask()
        for warning in plan.get("warnings", ()):
            _log.warning("%s", warning)
        self._body["after_ms"] = plan["after_ms"]
        if plan.get("register"):
            await self._register()
        return plan

    async def sleep(self, seconds: float) -> None:
        """Waits for the next request. An upgrade ends the wait, which can otherwise take days."""
        ends = self._channel.after(seconds)
        with self._channel.waiting():
            while (left := self._channel.until(ends)) and self._used_plan == self._has_plans():
                await timers.sleep(min(left, SLEEP_STEP_SECONDS))

    async def may_start(self, key: str) -> bool:
        """Whether to start the occurrence whose leases the caller holds."""
        if not self._has_plans():
            return True
        body = self._body | self._retries | {"key": key, "now_ms": _now_ms()}
        ends = self._channel.after(VERDICT_SECONDS)
        try:
            response, _ = await self._channel.call("may_start", body, ends=ends).run()
        except TenureError as error:
            _log.warning("the job %r has not started for %s: %s", self._name, key, error)
            return False
        return response.get("verdict") == "start"

    def _has_plans(self) -> bool:
        return self._channel.links.version.number >= PLANS_SINCE

    async def _ask(self) -> Fields:
        self._used_plan = self._has_plans()
        if self._used_plan:
            return await self._ask_for_plan()
        if self._retries:
            warn_once(
                f"the option `attempts` of the job {self._name!r} needs cluster version "
                f"{PLANS_SINCE}. Until the upgrade, each process tries an occurrence once"
            )
        return await self._channel.ask("schedule", **self._body, now_ms=_now_ms())

    async def _ask_for_plan(self) -> Fields:
        try:
            return await self._channel.ask("plan", **self._body, **self._retries, now_ms=_now_ms())
        except Refused as refusal:
            if refusal.code == "version":  # This member has not applied the upgrade yet.
                raise Unavailable(str(refusal)) from refusal
            raise

    async def _register(self) -> None:
        try:
            await self._channel.ask("register_job", **self._job, now_ms=_now_ms())
        except TenureError as error:
            if not self._has_logged_registration:
                self._has_logged_registration = True
                message = "could not register the job %r, which still runs at its times: %s"
                _log.warning(message, self._name, error)


def _now_ms() -> int:
    return time.time_ns() // MS
