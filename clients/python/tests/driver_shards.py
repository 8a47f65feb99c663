"""The work of the driver's operation `shards`, for both APIs."""

import asyncio
import time
from collections.abc import Callable
from typing import Any

from driver_runs import FOREVER, JobError

import tenure


class ShardWork:
    """It lasts until its cancellation, and then for `linger_ms`."""

    def __init__(self, write: Callable[[dict[str, Any]], None], request: dict[str, Any]) -> None:
        self._write, self._request = write, request
        self._linger = request.get("linger_ms", 0) / 1_000

    async def run(self, guard: tenure.Guard) -> None:
        self._start(guard)
        try:
            await asyncio.Future()
        except asyncio.CancelledError:
            self._report("cancelled", guard)
            await asyncio.sleep(self._linger)
            self._report("stopped", guard)

    def block(self, guard: tenure.sync.Guard) -> None:
        try:
            self._start(guard)
            guard.sleep(FOREVER)
        except tenure.sync.Cancelled:
            self._report("cancelled", guard)
            time.sleep(self._linger)
            self._report("stopped", guard)

    def _start(self, guard: Any) -> None:
        self._report("started", guard)
        if guard.slot == self._request.get("fail_slot"):
            self._report("stopped", guard)
            raise JobError("the work has failed, as requested")

    def _report(self, event: str, guard: Any) -> None:
        fields = {event: str(guard.token), "slot": guard.slot, "at_ms": time.time() * 1_000}
        self._write({"event": self._request["id"], **fields})
