"""A few lasting threads that repeat many calls. Each thread may have a database connection."""

import contextvars
import logging
import math
import threading
from collections import deque
from collections.abc import Callable

from ..runtime import native
from . import green

#: A longer wait for a thread is logged, at most once in WARNING_SECONDS.
QUEUE_SECONDS, WARNING_SECONDS = 5.0, 60.0

#: Returns whether to repeat it.
Call = Callable[[], bool]

_log = logging.getLogger("tenure")


class CallPool:
    """Repeats each call after a pause of `every` seconds. Any thread may call `add`."""

    def __init__(self, name: str, every: float) -> None:
        self._name, self._every = name, every
        #: The new calls and the repeats, each in the order of their times on `native.monotonic()`.
        self._new: deque[tuple[float, Call]] = deque()
        self._repeats: deque[tuple[float, Call]] = deque()
        #: Only the thread with this lock waits for the next call.
        self._turn = threading.Lock()
        self._wakeups: green.Mailbox[None] = green.Mailbox()
        #: Whether that thread has found no repeat, and so has no timer.
        self._is_idle = False
        self._is_closed = False
        self._warns_at = 0.0

    def start(self, threads: int) -> None:
        """Starts the threads."""
        for _ in range(threads):
            green.start_daemon(f"tenure {self._name} calls", self._serve)

    def add(self, call: Call) -> None:
        """Runs the call soon."""
        self._new.append((native.monotonic(), call))
        self._wakeups.put(None)

    def close(self) -> None:
        """Ends each thread after its current call."""
        self._is_closed = True
        self._wakeups.put(None)

    def _serve(self) -> None:
        # Calls that are due at almost the same time share one wake-up.
        slack = min(self._every / 20, 1) or 1e-6
        while (call := self._next()) is not None:
            if contextvars.Context().run(call):
                due = math.ceil((native.monotonic() + self._every) / slack) * slack
                self._repeats.append((due, call))
                if self._is_idle:
                    self._wakeups.put(None)

    def _next(self) -> Call | None:
        with self._turn:
            while not self._is_closed:
                self._is_idle = True
                queue = self._new or self._repeats
                if not queue:
                    self._wakeups.get()
                    continue
                self._is_idle = False
                if (late := native.monotonic() - queue[0][0]) >= 0:
                    self._warn_if_starved(late)
                    return queue.popleft()[1]
                self._wakeups.get(-late)
        return None

    def _warn_if_starved(self, late: float) -> None:
        if late >= QUEUE_SECONDS and native.monotonic() >= self._warns_at:
            self._warns_at = native.monotonic() + WARNING_SECONDS
            message = (
                "a shard of %r has waited %.0f s, because slow calls occupy all threads: "
                "give those calls a timeout, or raise `threads`"
            )
            _log.warning(message, self._name, late)
