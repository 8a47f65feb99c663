"""Closes the blocking sessions on SIGTERM and at the program's exit.

    SIGTERM ──▶ SystemExit in the main thread, and a stop for the work of each other thread
            ──▶ their `with` blocks end: first the work, then the lease
            ──▶ the program exits with code 143, and its sessions close

Nothing is thrown into those threads. Their next call of Tenure raises SystemExit.
Other threads could keep the program alive, although SIGTERM normally ends it at once. So a
watchdog ends the process after GRACE_SECONDS. `terminate.py` says when the handler is installed.

A thread that runs a job with `finish_within` is *spared*: it gets its SystemExit after that job.
"""

import atexit
import contextlib
import os
import threading
import time
from collections.abc import Callable, Collection, Iterator
from typing import NamedTuple, Protocol

from ..runtime import native, system, terminate
from . import work
from .green import exit_exception

GRACE_SECONDS = 5.0
#: How often the watchdog checks whether the spared jobs have ended, in seconds.
POLL_SECONDS = 0.1


class Closable(Protocol):
    """An open session."""

    def stop_threads(self, spared: Collection[threading.Thread]) -> None:
        """Stops the work of all other threads, and wakes those that wait for a call."""

    def close(self) -> None:
        """Releases the leases that no other thread is using."""


class SparedJob(NamedTuple):
    """A running job that a shutdown waits for."""

    finish_within: float
    #: Cancels the job after that time. Safe in any thread and in a signal handler.
    shut_down: Callable[[], None]


_open: set[Closable] = set()
_spared: dict[threading.Thread, SparedJob] = {}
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


def is_stopping(thread: threading.Thread | None = None) -> bool:
    """Whether a thread has been told to exit. The default is the current one."""
    return _is_stopping and (thread or threading.current_thread()) not in _spared


@contextlib.contextmanager
def sparing(job: SparedJob) -> Iterator[None]:
    """If the job has time to finish, postpones this thread's exit until the end of the block."""
    if not job.finish_within:
        yield
        return
    thread = threading.current_thread()
    try:
        _spared[thread] = job
        if _is_stopping:
            job.shut_down()
        yield
    finally:
        _spared.pop(thread, None)
    if _is_stopping:
        raise exit_exception()(terminate.EXIT_CODE)


def exit_if_stopping() -> None:
    """Ends the calling thread during a shutdown. The main thread may continue its cleanup."""
    if is_stopping() and threading.current_thread() is not threading.main_thread():
        raise exit_exception()(terminate.EXIT_CODE)


def end_process_soon() -> None:
    """Does what SIGTERM does, after the main thread's end."""
    _stop_threads()
    with contextlib.suppress(RuntimeError):  # Python starts no thread during its finalization.
        native.Thread("tenure-watchdog", _run_watchdog)


def _stop_threads() -> None:
    global _is_stopping
    if not _is_stopping:
        _is_stopping = True
        work.is_process_ending.append(None)
        spared = _spared.copy()
        for job in spared.values():
            job.shut_down()
        for session in list(_open):
            session.stop_threads({threading.main_thread(), *spared})


def _on_sigterm() -> bool:
    _stop_threads()
    if not threading.main_thread().is_alive():
        # The main thread only waits for the others, and would ignore SystemExit.
        _exit_after(0)
    native.Thread("tenure-watchdog", _run_watchdog)
    return is_stopping(threading.main_thread())


def _run_watchdog() -> None:
    began = native.monotonic()
    while any(native.monotonic() < began + job.finish_within for job in _spared.copy().values()):
        time.sleep(POLL_SECONDS)
    _exit_after(GRACE_SECONDS)


def _exit_after(seconds: float) -> None:
    try:
        time.sleep(seconds)
        _close_all()
    finally:
        os._exit(terminate.EXIT_CODE)


def _close_all() -> None:
    _stop_threads()
    try:
        for session in list(_open):
            session.close()
    finally:
        work.kill_children()


atexit.register(_close_all)
system.register_at_fork(after_in_child=_open.clear)
system.register_at_fork(after_in_child=_spared.clear)
