"""A schedule's questions to the cluster: what is due, and whether it may start.

The cluster decides about retries, interrupted occurrences, pauses and requested runs. The only
state here is the last response's `after_ms`, which the next request repeats.
"""

import logging
import time

from ..connections.channel import Channel
from ..outcome import TenureError
from ..results import Fields
from ..runtime import timers
from ..runtime.clock import MS

#: Thousands of schedules that each read the clock every second would keep a small machine busy.
SLEEP_STEP_SECONDS = 10.0
#: How long a run holds its leases while `may_start` gets no response, in seconds.
VERDICT_SECONDS = 10.0

_log = logging.getLogger("tenure")


class Planner:
    """`job` has the fields `namespace`, `name`, `cron` and `zone`. `retries` has those of
    `attempts` and `retry_after`."""

    def __init__(
        self, channel: Channel, job: Fields, catch_up_ms: int | None, retries: Fields
    ) -> None:
        self._channel = channel
        self._job = job
        self._name = job["name"]
        #: The fields of the next request, without `now_ms`.
        self._body = job | {"repeat": True, "started_ms": _now_ms(), "catch_up_ms": catch_up_ms}
        self._body |= retries
        self._has_logged_registration = False

    async def next_plan(self) -> Fields:
        """Asks what is due, and registers the job if the cluster asks for that."""
        with self._channel.waiting():
            # This waits through an outage, so the wall clock is read after it.
            await self._channel.connected(None)
            plan = await self._channel.ask("plan", **self._body, now_ms=_now_ms())
        for warning in plan.get("warnings", ()):
            _log.warning("%s", warning)
        self._body["after_ms"] = plan["after_ms"]
        if plan.get("register"):
            await self._register()
        return plan

    async def sleep(self, seconds: float) -> None:
        """Waits for the next request."""
        ends = self._channel.after(seconds)
        with self._channel.waiting():
            while left := self._channel.until(ends):
                await timers.sleep(min(left, SLEEP_STEP_SECONDS))

    async def may_start(self, key: str) -> bool:
        """Whether to start the occurrence whose leases the caller holds."""
        body = self._body | {"key": key, "now_ms": _now_ms()}
        ends = self._channel.after(VERDICT_SECONDS)
        try:
            response, _ = await self._channel.call("may_start", body, ends=ends).run()
        except TenureError as error:
            _log.warning("the job %r has not started for %s: %s", self._name, key, error)
            return False
        return response.get("verdict") == "start"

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
