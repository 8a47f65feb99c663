"""Keeps a forked child from using its parent's leases, sockets and event loop.

A lease belongs to one process. A session detects a fork with `process()`, and then connects anew
and holds nothing. The child's copies of the sockets are also disconnected. Otherwise a child that
exits the inherited `async with` blocks, or closes the event loop, would disturb the parent's
connections.

`parking.py` keeps the child from inheriting locks that the client's threads hold.

`os.fork` and `multiprocessing` run the hook at the end of this file. uWSGI and other C programs
may fork without it. Their children do not run the inherited event loop, so checking the process
id is enough.
"""

import asyncio
import contextlib
import os
import select
import selectors
import socket
import sys
import weakref
from typing import Any

from . import parking
from .native import original
from .system import register_at_fork

Process = tuple[int, int]

_forks = 0
_sockets: weakref.WeakSet[socket.socket] = weakref.WeakSet()
_loops: weakref.WeakSet[asyncio.AbstractEventLoop] = weakref.WeakSet()


def process() -> Process:
    """Identifies this process by its id and fork depth, because process ids can be reused."""
    return os.getpid(), _forks


def guard(connection: socket.socket) -> None:
    """Makes a socket of the running loop unusable for every child of this process."""
    parking.note_dial()
    _loops.add(asyncio.get_running_loop())
    _sockets.add(connection)


def _after_in_child() -> None:
    global _forks
    _forks += 1
    for connection in list(_sockets):
        if connection.fileno() >= 0:
            _cut_off(connection.fileno())
    _sockets.clear()
    for loop in list(_loops):
        _separate(loop)
    _loops.clear()


def _cut_off(descriptor: int) -> None:
    """Replaces the child's copy with a disconnected socket, without affecting the parent."""
    dead = original("socket", "SocketType")()
    os.dup2(dead.fileno(), descriptor, inheritable=False)
    dead.close()


def _separate(loop: asyncio.AbstractEventLoop) -> None:
    """Gives the child's event loop its own epoll instance.

    After a fork, both loops share one. A child that closed its loop would unregister the
    parent's wake-up socket, and the parent would miss the completion of threads and name
    lookups.
    """
    if sys.platform != "linux":
        return  # A child does not inherit the kqueue of macOS.
    epoll: Any = getattr(selectors, "EpollSelector", ())  # gevent removes it.
    parts = getattr(
        loop, "__dict__", {}
    ).values()  # uvloop has none, and separates its loops itself.
    selector = next((part for part in parts if isinstance(part, epoll)), None)
    if selector is None or not selector.get_map():
        return
    with select.epoll() as own:
        for key in selector.get_map().values():
            events = select.EPOLLIN if key.events & selectors.EVENT_READ else 0
            events |= select.EPOLLOUT if key.events & selectors.EVENT_WRITE else 0
            with contextlib.suppress(OSError):  # Closed, and not yet removed.
                own.register(key.fd, events)
        os.dup2(own.fileno(), selector.fileno(), inheritable=False)


register_at_fork(after_in_child=_after_in_child)
