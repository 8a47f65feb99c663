"""Notices a SIGTERM that the program handles itself during a job.

Such a handler often only sets a flag, and the job then stops early with `sys.exit(0)`. That exit
has no trace of the signal. So the handler is called through a wrapper while a job's block is open.
"""

import contextlib
import signal
from collections.abc import Callable
from dataclasses import dataclass
from types import FrameType

from ..configuration.mistakes import warn_once
from ..runtime import terminate

Handler = Callable[[int, FrameType | None], object]


@dataclass(eq=False)
class _Wrapper:
    handler: Handler
    #: The number of open watches.
    watches: int = 0
    was_called: bool = False

    def __call__(self, number: int, frame: FrameType | None) -> None:
        self.was_called = True
        self.handler(number, frame)


class SigtermWatch:
    """Watches from its creation until `close`."""

    def __init__(self) -> None:
        self._wrapper: _Wrapper | None = None
        if (handler := _program_handler()) is None:
            return
        wrapper = handler if isinstance(handler, _Wrapper) else _Wrapper(handler)
        with contextlib.suppress(ValueError):  # Only the main thread can set a handler.
            signal.signal(signal.SIGTERM, wrapper)
            wrapper.watches += 1
            self._wrapper = wrapper

    def has_arrived(self) -> bool:
        """Whether the watched handler was called."""
        return self._wrapper is not None and self._wrapper.was_called

    def is_blind(self) -> bool:
        """Whether the program has a handler that is not watched."""
        return _program_handler() not in (None, self._wrapper)

    def may_have_arrived(self) -> bool:
        """Whether the program has handled a SIGTERM, or has a handler that is not watched."""
        if self.has_arrived():
            return True
        if not self.is_blind():
            return False
        warn_once(
            "the job's sys.exit(0) is no success, because the program's SIGTERM handler may have "
            "caused it: after a success, call guard.done() before the exit"
        )
        return True

    def close(self) -> None:
        """The last watch restores the handler, unless the program has set another."""
        if (wrapper := self._wrapper) is None:
            return
        wrapper.watches -= 1
        if not wrapper.watches and _program_handler() is wrapper:
            with contextlib.suppress(ValueError):
                signal.signal(signal.SIGTERM, wrapper.handler)


def _program_handler() -> Handler | None:
    handler = signal.getsignal(signal.SIGTERM)
    return handler if callable(handler) and handler is not terminate._on_signal else None
