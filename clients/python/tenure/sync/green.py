"""The program's side of `tenure.sync`: a thread, or under gevent a greenlet.

gevent's objects belong to the thread of their hub. The session's thread therefore reaches a
greenlet only through a callback that the hub runs.
"""

import queue
import sys
import threading
import weakref
from collections.abc import Callable
from importlib import import_module
from typing import Any

from ..runtime.native import is_green


class Greenlet:
    """The current greenlet, for use from any thread."""

    def __init__(self) -> None:
        gevent = sys.modules["gevent"]
        self._greenlet, self._hub = weakref.ref(gevent.getcurrent()), gevent.get_hub()

    def soon(self, callback: Callable[..., object], *args: object) -> None:
        """Lets the greenlet's hub run a callback, which must not block."""
        if self._hub.loop is not None:
            self._hub.loop.run_callback_threadsafe(callback, *args)

    def throw(self, kind: type[BaseException], is_due: Callable[[], bool]) -> None:
        """Raises an exception where the greenlet waits next, if `is_due()` holds by then."""

        def throw() -> None:
            if (greenlet := self._greenlet()) and is_due():
                greenlet.throw(kind)

        self.soon(throw)


#: The greenlet of each caller. Under gevent, `current_thread()` has an object for each greenlet.
greenlets: weakref.WeakKeyDictionary[threading.Thread, Greenlet] = weakref.WeakKeyDictionary()


def caller() -> threading.Thread:
    """The current thread or greenlet."""
    thread = threading.current_thread()
    if is_green() and thread not in greenlets:
        greenlets[thread] = Greenlet()
    return thread


def exit_exception(thread: threading.Thread) -> type[BaseException]:
    """The exception that silently ends only this thread. A plain greenlet would pass SystemExit on
    to the main greenlet, and interrupt its cleanup."""
    if thread in greenlets and isinstance(thread, threading._DummyThread):
        kind: type[BaseException] = sys.modules["gevent"].GreenletExit
        return kind
    return SystemExit


def start_daemon(name: str, target: Callable[[], None]) -> None:
    """Starts a daemon thread. Under gevent it is a greenlet, which continues in a forked child."""

    def run() -> None:
        try:
            target()
        finally:
            # A fork unregisters the thread, and its end would then raise a KeyError.
            threading.current_thread()

    threading.Thread(target=run, name=name, daemon=True).start()


def starter() -> Callable[[Callable[[], None]], None]:
    """A function with which any thread starts a thread or greenlet beside the current one."""
    if not is_green():
        return lambda target: threading.Thread(target=target, daemon=True).start()
    greenlet = Greenlet()
    return lambda target: greenlet.soon(sys.modules["gevent"].spawn, target)


class Mailbox[Item]:
    """Any thread puts items, and the creator waits for them."""

    def __init__(self) -> None:
        self._greenlet = Greenlet() if is_green() else None
        # Unlike a Future, this queue has no lock that an interrupted thread could leave locked.
        self._items: Any = (
            queue.SimpleQueue() if self._greenlet is None else import_module("gevent.queue").Queue()
        )

    def put(self, item: Item) -> None:
        """Adds an item."""
        if self._greenlet is None:
            self._items.put(item)
        else:
            self._greenlet.soon(self._items.put, item)

    def get(self, seconds: float) -> Item | None:
        """The next item, or None after `seconds`."""
        try:
            item: Item = self._items.get(timeout=seconds)
        except queue.Empty:
            return None
        return item
