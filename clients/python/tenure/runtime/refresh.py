"""Values that come from blocking calls: certificates, tokens, and the addresses of a name.

Each read has its own thread. The program's work can fill asyncio's default executor, and a session
that waited for it could not reconnect.
"""

import asyncio
import contextlib
from collections.abc import Callable

from . import native, parking, timers


class Refreshed[Value]:
    """The last good result of `read`, which gets the previous one. At most one read runs at a time."""

    def __init__(
        self, name: str, read: Callable[[Value | None], Value], last: Value | None = None
    ) -> None:
        self._name, self._read, self._last = name, read, last
        #: The latest read. Its result is its error, if any.
        self._reading: asyncio.Future[Exception | None] | None = None
        #: When that read began, on `native.monotonic()`.
        self._began = 0.0

    async def get(self, timeout: float) -> Value:
        """Reads the value again. Returns the previous one if the read fails or takes more than
        `timeout` seconds. Concurrent callers share a read, and count from its start."""
        reading, loop = self._reading, asyncio.get_running_loop()
        if reading is None or reading.done() or reading.get_loop() is not loop:
            reading = self._reading = self._start(loop)
            self._began = native.monotonic()
        if (left := self._began + timeout - native.monotonic()) > 0:
            await timers.wait([reading], left)
        if self._last is None and (error := await asyncio.shield(reading)):
            raise error
        assert self._last is not None, "a successful read leaves a value"
        return self._last

    def _start(self, loop: asyncio.AbstractEventLoop) -> asyncio.Future[Exception | None]:
        reading: asyncio.Future[Exception | None] = loop.create_future()

        def read() -> None:
            failure = None
            try:
                with parking.busy():
                    self._last = self._read(self._last)
            except Exception as error:
                failure = error
            with contextlib.suppress(RuntimeError):  # The loop is closed, and nothing waits for it.
                loop.call_soon_threadsafe(reading.set_result, failure)

        try:
            native.Thread(self._name, read)
        except RuntimeError as error:  # The process is out of threads, or is exiting.
            if self._last is None:
                read()
            else:
                reading.set_result(error)
        return reading
