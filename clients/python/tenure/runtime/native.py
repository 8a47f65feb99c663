"""Real threads, locks and sockets, also after gevent has replaced them with cooperative ones.

Under gevent, the event loop of `tenure.sync` still runs on a thread of the operating system. In a
greenlet, it would count as the running loop of all other greenlets, and a busy one could starve it.

The package does not depend on gevent, and never imports it first.
"""

import _thread
import asyncio
import importlib
import selectors
import sys
import threading
import time
from collections.abc import Callable
from typing import Any

from .system import monotonic as monotonic

#: gevent does not replace this lock, so it suits sections in which no greenlet switches.
RLock = _thread.RLock


def is_green() -> bool:
    """Whether gevent has replaced threads with greenlets."""
    monkey = sys.modules.get("gevent.monkey")
    return monkey is not None and bool(monkey.is_module_patched("threading"))


def original(module: str, name: str) -> Any:
    """An item of the standard library, as it was before any patch by gevent."""
    if monkey := sys.modules.get("gevent.monkey"):
        return monkey.get_original(module, name)
    return getattr(importlib.import_module(module), name)


class _Loop(asyncio.SelectorEventLoop):
    def time(self) -> float:
        return monotonic()


def new_event_loop() -> asyncio.AbstractEventLoop:
    """An event loop that needs no hub of gevent, and keeps real time."""
    if not is_green():
        return _Loop()

    if sys.platform == "win32":

        class Selector(selectors.SelectSelector):
            def _select(self, reads: Any, writes: Any, _: Any, timeout: float | None) -> Any:
                # Windows has no `poll`, and reports a failed connect only in the third set.
                ready = original("select", "select")(reads, writes, writes, timeout)
                return ready[0], ready[1] + ready[2], []

    else:

        class Selector(selectors.PollSelector):
            _selector_cls = staticmethod(original("select", "poll"))

    return _Loop(Selector())


class Thread:
    """A daemon thread of the operating system, which starts at once."""

    def __init__(self, name: str, target: Callable[[], object]) -> None:
        self._target, self._has_ended = target, False
        self._thread: threading.Thread | None = None
        #: The key of the thread in `sys._current_frames`.
        self.ident: int | None
        if is_green():
            self.ident = original("_thread", "start_new_thread")(self._run, ())
        else:
            self._thread = threading.Thread(target=self._run, name=name, daemon=True)
            self._thread.start()
            self.ident = self._thread.ident

    def is_alive(self) -> bool:
        """Whether the target has not returned yet."""
        return not self._has_ended

    def join(self, seconds: float) -> None:
        """Waits for the thread's end. Other greenlets continue meanwhile."""
        if self._thread is not None:
            self._thread.join(seconds)
            return
        deadline = monotonic() + seconds
        while self.is_alive() and monotonic() < deadline:
            time.sleep(0.005)

    def _run(self) -> None:
        try:
            self._target()
        finally:
            self._has_ended = True
