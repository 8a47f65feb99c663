"""The job of the driver's operation `schedule`, for both APIs."""

import asyncio
import time
from collections.abc import Callable
from typing import Any

import tenure

POLL_SECONDS = 0.1
FOREVER = 86_400


class JobError(Exception):
    """The failure that `finish` asks for."""


class Runs:
    """A run lasts until the suite finishes it, or until its cancellation."""

    def __init__(self, write: Callable[[dict[str, Any]], None]) -> None:
        self._write = write
        #: The message of each finished run's failure, or None for a success, by its token.
        self._results: dict[int, str | None] = {}

    def finish(self, request: dict[str, Any]) -> None:
        self._results[int(request["token"])] = request.get("failure")

    async def job(self, request: dict[str, Any], guard: tenure.Guard) -> None:
        self._report_start(request, guard)
        while guard.token not in self._results:
            try:
                await asyncio.sleep(POLL_SECONDS)
            except asyncio.CancelledError:
                self._cancel(request, guard.token)
        self._end(guard.token)

    def blocking_job(self, request: dict[str, Any], guard: tenure.sync.Guard) -> None:
        self._report_start(request, guard)
        sleep: Callable[[float], None] = guard.sleep
        while guard.token not in self._results:
            try:
                sleep(POLL_SECONDS)
            except tenure.sync.Cancelled:
                sleep = time.sleep
                self._cancel(request, guard.token)
        self._end(guard.token)

    def _report_start(self, request: dict[str, Any], guard: Any) -> None:
        at_ms = round(guard.scheduled_at.timestamp() * 1_000)
        run = {"token": str(guard.token), "key": guard.occurrence, "scheduled_at_ms": at_ms}
        self._write({"event": request["id"], "run": run})

    def _cancel(self, request: dict[str, Any], token: int) -> None:
        self._write({"event": request["id"], "cancelled": str(token)})
        if not request.get("ignore_cancellation"):
            self._results[token] = None

    def _end(self, token: int) -> None:
        if (failure := self._results[token]) is not None:
            raise JobError(failure)
