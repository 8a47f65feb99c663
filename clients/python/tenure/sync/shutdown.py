"""Closes the blocking sessions on SIGTERM and at the program's exit.

    SIGTERM ──▶ SystemExit in the main thread, and in each thread that holds or awaits a lease
            ──▶ their `with` blocks end: first the work, then the lease
            ──▶ the program exits with code 143, and its sessions close

Other threads could keep the program alive, although SIGTERM normally ends it at once. So a
watchdog ends the process after GRACE_SECONDS. `terminate.py` says when the handler is installed.
"""

import atexit
import os
import threading
import time
from typing import Protocol

from .. import native, system, terminate
from .green import exit_exception
from .interrupt import raise_in

GRACE_SECONDS = 5.0


class Closable(Protocol):
    """An open session."""

    def busy_threads(self) -> set[threading.Thread]:
        """The threads that are in a block of one of its guards."""

    def wake_callers(self) -> None:
        """Wakes the threads that wait for one of its calls."""

    def close(self) -> None:
        """Releases the leases that no other thread is using."""


_open: set[Closable] = set()
_is_stopping = False


def register(session: Closable) -> None:
    """Closes the session on SIGTERM and at exit. Idempotent."""
    _open.add(session)
    terminate.stop_threads = _on_sigterm
    if not _is_stopping:
        terminate.install()


def unregister(session: Closable) -> None:
    """The session is closed."""
    _open.discard(session)
    if not _open:
        terminate.stop_threads = None
        terminate.uninstall_if_unused()


def is_stopping() -> bool:
    """Whether the threads have been told to exit."""
    return _is_stopping


def exit_if_stopping() -> None:
    """Ends the calling thread during a shutdown. The main thread may continue its cleanup."""
    if _is_stopping and threading.current_thread() is not threading.main_thread():
        raise exit_exception(threading.current_thread())(terminate.EXIT_CODE)


def _stop_threads() -> None:
    global _is_stopping
    if not _is_stopping:
        _is_stopping = True
        busy = {thread for session in list(_open) for thread in session.busy_threads()}
        for thread in busy - {threading.main_thread()}:
            raise_in(thread, exit_exception(thread))
        for session in list(_open):
            session.wake_callers()


def _on_sigterm() -> None:
    _stop_threads()
    if not threading.main_thread().is_alive():
        # The main thread only waits for the others, and would ignore SystemExit.
        _exit_after(0)
    native.Thread("tenure-watchdog", lambda: _exit_after(GRACE_SECONDS))


def _exit_after(seconds: float) -> None:
    try:
        time.sleep(seconds)
        _close_all()
    finally:
        os._exit(terminate.EXIT_CODE)


def _close_all() -> None:
    _stop_threads()
    for session in list(_open):
        session.close()


atexit.register(_close_all)
system.register_at_fork(after_in_child=_open.clear)
