"""Real threads, locks and sockets, also after gevent has replaced them with cooperative ones.

Under gevent, the event loop of `tenure.sync` still runs on a thread of the operating system. In a
greenlet, it would count as the running loop of all other greenlets, and a busy one could starve it.

The package does not depend on gevent, and never imports it first.
"""

import _thread
import asyncio
import importlib
import select
import selectors
import sys
import threading
import time
from collections.abc import Callable
from contextvars import Context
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


def running_loop() -> asyncio.AbstractEventLoop | None:
    """The event loop that runs in this thread, if any."""
    try:
        return asyncio.get_running_loop()
    except RuntimeError:
        return None


class _RealSelector(selectors.SelectSelector):
    """Needs no hub of gevent."""

    def select(self, timeout: float | None = None) -> list[tuple[selectors.SelectorKey, int]]:
        keys = {key.fd: key for key in self.get_map().values()}
        if sys.platform == "win32":
            reads = [fd for fd, key in keys.items() if key.events & selectors.EVENT_READ]
            writes = [fd for fd, key in keys.items() if key.events & selectors.EVENT_WRITE]
            # Windows has no `poll`, and reports a failed connect only in the third set.
            reads, writes, failed = original("select", "select")(reads, writes, writes, timeout)
            ready = [(fd, selectors.EVENT_READ) for fd in reads]
            ready += [(fd, selectors.EVENT_WRITE) for fd in {*writes, *failed}]
        else:
            masks = {selectors.EVENT_READ: select.POLLIN, selectors.EVENT_WRITE: select.POLLOUT}
            poll = original("select", "poll")()
            for fd, key in keys.items():
                poll.register(fd, sum(mask for event, mask in masks.items() if key.events & event))
            polled = poll.poll(None if timeout is None else timeout * 1_000)
            # An error counts as both events.
            failed = ~(select.POLLIN | select.POLLOUT)
            ready = [(fd, it) for fd, got in polled for it in masks if got & (masks[it] | failed)]
        return [(keys[fd], event) for fd, event in ready if keys[fd].events & event]


class Loop(asyncio.SelectorEventLoop):
    """An event loop that needs no hub of gevent, and keeps real time."""

    def __init__(self) -> None:
        self.selector = _RealSelector() if is_green() else selectors.DefaultSelector()
        super().__init__(self.selector)

    def time(self) -> float:
        return monotonic()


class Thread:
    """A daemon thread of the operating system, which starts at once."""

    def __init__(self, name: str, target: Callable[[], object]) -> None:
        self._target, self._has_ended = target, False
        self._thread: threading.Thread | None = None
        if is_green():
            original("_thread", "start_new_thread")(self._run, ())
        else:
            self._thread = threading.Thread(
                target=self._run, name=name, daemon=True, context=Context()
            )
            self._thread.start()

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
