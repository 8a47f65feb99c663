"""Tells a silent member from a lease that is still held. An acquire gets no answer from either.

The first ping follows the call closely, and covers all acquires and waits that were sent before
it. A call that ends without an answer still counts, for later calls. The member can also fall
silent later, so the ping is repeated after each ttl without data, for as long as a call waits.
"""

import asyncio
import math
from collections.abc import Callable, Mapping
from typing import Any

from ..runtime import native, timers
from .websocket import Socket

#: How long an acquire or wait is unanswered before the ping, in seconds.
PROBE_AFTER_SECONDS = 0.5
#: The member then has 2 s. They are counted in steps, so that a pause of this process or of its
#: loop uses up only one step, and the loop reads the socket before the next.
STEPS = 8
STEP_SECONDS = 0.25
#: The limits of the silence before a repeated ping, in seconds. The longest is just below that of
#: an idle link, which would otherwise send a second ping at the same moment.
INTERVAL_SECONDS_MIN, INTERVAL_SECONDS_MAX = 1.0, 19.5


def probe_interval(body: Mapping[str, Any]) -> float:
    """How long a silence may last during this acquire or wait, in seconds."""
    ttl: float = body.get("ttl_ms", math.inf) / 1_000
    return min(max(ttl, INTERVAL_SECONDS_MIN), INTERVAL_SECONDS_MAX)


class SilenceDetector:
    """Watches one connection, and calls `on_silence` if a ping is followed by no data at all."""

    def __init__(self, socket: Socket, on_silence: Callable[[], None]) -> None:
        self._socket = socket
        self._on_silence = on_silence
        #: The send time of each unanswered frame that no ping has covered, oldest first.
        self._sent_at: dict[int, float] = {}
        #: The `probe_interval` of each acquire and wait that still waits, by frame.
        self.intervals: dict[int, float] = {}
        #: `socket.reads` at the latest ping, and its time.
        self._reads: int | None = None
        self._pinged_at = -math.inf
        #: Ends the sleep before a repeated ping.
        self._wakeup: asyncio.Future[None] = socket.loop.create_future()
        self._task: asyncio.Task[None] | None = None

    def expect(self, frame: int, age: float = 0.0) -> None:
        """An acquire or wait was sent `age` seconds ago, or another call has ended unanswered."""
        self._sent_at[frame] = native.monotonic() - age
        timers.wake(self._wakeup)
        if self._task is None or self._task.done():
            self._task = self._socket.loop.create_task(self._watch())

    def answered(self, frame: int) -> None:
        """A call has its answer."""
        self._sent_at.pop(frame, None)

    def note_ping(self) -> None:
        """A ping is about to leave."""
        self._reads = self._socket.reads
        self._pinged_at = native.monotonic()

    def is_silent(self) -> bool:
        """Whether nothing has arrived since the latest ping."""
        return self._reads == self._socket.reads

    def close(self) -> None:
        """The connection takes no more calls."""
        if self._task is not None:
            self._task.cancel()

    async def _watch(self) -> None:
        while self._sent_at or self.intervals:
            left = self._ping_at() - native.monotonic()
            if left <= 0:
                self._sent_at.clear()
                await self._probe()
            elif self._sent_at:
                await timers.sleep(left)
            else:
                self._wakeup = self._socket.loop.create_future()
                await timers.wait([self._wakeup], left)

    def _ping_at(self) -> float:
        if self._sent_at:
            return next(iter(self._sent_at.values())) + PROBE_AFTER_SECONDS
        return max(self._socket.read_at, self._pinged_at) + min(self.intervals.values())

    async def _probe(self) -> None:
        self.note_ping()
        self._socket.post_ping()
        for _ in range(STEPS):
            await timers.sleep(STEP_SECONDS)
            if not self.is_silent():
                return
        self._on_silence()
