"""Tells a silent member from a lease that is still held. An acquire gets no answer from either.

One ping covers all acquires and waits that were sent before it. So a waiter causes at most one
ping, however long it waits. A call that ends without an answer still counts, for later calls.
"""

import asyncio
from collections.abc import Callable

from . import native, timers
from .websocket import Socket

#: How long an acquire or wait is unanswered before the ping, in seconds.
PROBE_AFTER_SECONDS = 0.5
#: The member then has 2 s. They are counted in steps, so that a pause of this process or of its
#: loop uses up only one step, and the loop reads the socket before the next.
STEPS = 8
STEP_SECONDS = 0.25


class SilenceDetector:
    """Watches one connection, and calls `on_silence` if a ping is followed by no data at all."""

    def __init__(self, socket: Socket, on_silence: Callable[[], None]) -> None:
        self._socket = socket
        self._on_silence = on_silence
        #: The send time of each unanswered frame that no ping has covered, oldest first.
        self._sent_at: dict[int, float] = {}
        #: `socket.reads` at the latest ping.
        self._reads: int | None = None
        self._task: asyncio.Task[None] | None = None

    def expect(self, frame: int, age: float = 0.0) -> None:
        """An acquire or wait was sent `age` seconds ago, or another call has ended unanswered."""
        self._sent_at[frame] = native.monotonic() - age
        if self._task is None or self._task.done():
            self._task = self._socket.loop.create_task(self._watch())

    def answered(self, frame: int) -> None:
        """A call has its answer."""
        self._sent_at.pop(frame, None)

    def is_silent(self) -> bool:
        """Whether nothing has arrived since the latest ping."""
        return self._reads == self._socket.reads

    def close(self) -> None:
        """The connection takes no more calls."""
        if self._task is not None:
            self._task.cancel()

    async def _watch(self) -> None:
        while self._sent_at:
            oldest = next(iter(self._sent_at.values()))
            if (left := oldest + PROBE_AFTER_SECONDS - native.monotonic()) > 0:
                await timers.sleep(left)
            else:
                self._sent_at.clear()
                await self._probe()

    async def _probe(self) -> None:
        self._reads = self._socket.reads
        self._socket.post_ping()
        for _ in range(STEPS):
            await timers.sleep(STEP_SECONDS)
            if not self.is_silent():
                return
        self._on_silence()
