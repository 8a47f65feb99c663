"""Cancels blocking work by raising an exception in its thread, as Ctrl-C does in the main thread.

CPython raises the exception when the thread next runs Python code. In the main thread, a signal
also ends a blocking call such as `time.sleep`. Other threads first finish such a call.
A greenlet of gevent receives the exception where it waits.
"""

import ctypes
import signal
import threading
from collections.abc import Callable
from contextvars import ContextVar

from ..native import RLock, original
from . import green

#: Ignored by default, so a handler that does nothing does not change the program's behaviour.
WAKE_SIGNAL = signal.SIGURG

#: The calls around the current code, outermost first. Some may have returned.
_calls: ContextVar[tuple["Interruption", ...]] = ContextVar("tenure_calls", default=())


class Cancelled(BaseException):
    """Raised inside the work of `guard.run` or `lead` when it must end. Do not catch it. It is not an
    `Exception`, so `except Exception` lets it pass."""


def raise_in(
    thread: threading.Thread, kind: type[BaseException], is_due: Callable[[], bool] = lambda: True
) -> None:
    """Schedules an exception in another thread. A greenlet gets it only if `is_due()` holds."""
    if greenlet := green.greenlets.get(thread):
        greenlet.throw(kind, is_due)
        return
    if thread.ident is None:
        return
    ctypes.pythonapi.PyThreadState_SetAsyncExc(ctypes.c_ulong(thread.ident), ctypes.py_object(kind))
    if thread is threading.main_thread() and signal.getsignal(WAKE_SIGNAL) is _wake:
        signal.pthread_kill(thread.ident, WAKE_SIGNAL)


def _wake(*_: object) -> None:
    """Runs Python code during a blocking call, so that the scheduled exception is raised."""


class Interruption:
    """One call that another thread can cancel. No exception arrives after `call` has returned."""

    def __init__(self) -> None:
        self.thread = green.caller()
        self._lock = RLock()
        self._is_running = False
        #: Set by `cancel`. Each call has its own subclass, so a nested call does not catch it.
        self._kind: type[Cancelled] | None = None
        #: Whether a nested call has raised this call's exception.
        self._is_raised = False
        is_main = self.thread is threading.main_thread()
        if is_main and signal.getsignal(WAKE_SIGNAL) is signal.SIG_DFL:
            signal.signal(WAKE_SIGNAL, _wake)

    def call(self, work: Callable[[], None]) -> bool:
        """Runs `work`, and returns false if it was cancelled."""
        outer = [one for one in _calls.get() if one.thread is self.thread and one._is_running]
        uncancelled = [one for one in outer if one._kind is None]
        _calls.set((*outer, self))
        try:
            try:
                self._is_running = True
                if self._kind is None:
                    work()
            finally:
                self._is_running = False
                # Waits for a concurrent `cancel`, and then receives its exception here.
                with self._lock:
                    original("time", "sleep")(0)
        except Cancelled as error:
            if type(error) is not self._kind:
                raise
            # A thread has only one pending exception. Ours may have replaced that of an outer call.
            for one in uncancelled:
                one._raise_if_cancelled()
        return self._kind is None

    def cancel(self) -> None:
        """Raises Cancelled in the work. Only the first call does, so that cleanup can finish."""
        with self._lock:
            if self._kind is None:
                self._kind = type("Cancelled", (Cancelled,), {})
                if self._is_running:
                    raise_in(self.thread, self._kind, self._is_due)

    def _is_due(self) -> bool:
        return self._is_running and not self._is_raised

    def _raise_if_cancelled(self) -> None:
        with self._lock:
            if self._kind is not None:
                self._is_raised = True
                raise self._kind
