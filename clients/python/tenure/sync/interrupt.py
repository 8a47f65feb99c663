"""Cancels blocking work by raising an exception in its thread, as Ctrl-C does in the main thread.

In the main thread, the handler of WAKE_SIGNAL raises the exception, which also ends a blocking call
such as `time.sleep`. It never raises inside another signal's handler, because that signal would be
lost. In other threads, CPython raises the exception after the current blocking call, or when C code
checks for signals. A greenlet of gevent receives the exception where it waits. Windows has no such
signal, so its main thread is treated like the others.
"""

import ctypes
import functools
import signal
import sys
import threading
import traceback
from collections.abc import Callable
from contextvars import ContextVar
from types import FrameType

from ..runtime import native, repeat, signals, timers
from ..runtime.native import RLock, monotonic, original
from . import green

#: Ignored by default, so a handler that does nothing does not change the program's behaviour.
WAKE_SIGNAL: int = getattr(signal, "SIGURG", 0)
#: The first pause before that signal is repeated, if its handler has not run. The pause doubles,
#: because C code such as psycopg restarts its timeout at each signal, and would never run the handler.
WAKE_PAUSE = 1.0

#: The calls around the current code, outermost first. Some may have returned.
_calls: ContextVar[tuple[Interruption, ...]] = ContextVar("tenure_calls", default=())
#: The cancelled calls of the main thread, until their work has ended.
_signalled: list[Interruption] = []


class Cancelled(BaseException):
    """Raised inside the work of `guard.run` or `lead` when it must end. Do not catch it. It is not an
    `Exception`, so `except Exception` lets it pass."""


def raise_in(
    thread: threading.Thread, kind: type[BaseException], is_due: Callable[[], bool] = lambda: True
) -> None:
    """Schedules an exception in another thread. A greenlet gets it only if `is_due()` holds."""
    _let_psycopg_cancel(Cancelled if issubclass(kind, Cancelled) else kind)
    if greenlet := green.greenlets.get(thread):
        greenlet.throw(kind, is_due)
        return
    if thread.ident is None:
        return
    ctypes.pythonapi.PyThreadState_SetAsyncExc(ctypes.c_ulong(thread.ident), ctypes.py_object(kind))


def _let_psycopg_cancel(kind: type[BaseException]) -> None:
    """psycopg can be interrupted while it waits for a statement. It cancels the statement only for
    the exceptions in this list. Otherwise the statement would continue after the lease's release."""
    module = sys.modules.get("psycopg.connection")
    if kinds := getattr(module, "_INTERRUPTED", None):
        kinds = kinds if isinstance(kinds, tuple) else (kinds,)
        vars(module)["_INTERRUPTED"] = tuple({*kinds, kind})


def cancelled_calls() -> int:
    """The number of cancelled calls around the current code."""
    return sum(one._is_running and one._kind is not None for one in _calls.get())


def _wake(_number: int, frame: FrameType | None) -> None:
    for one in _signalled.copy():
        one._wake_at, one._wake_pause = 0.0, WAKE_PAUSE
    for outer, _ in traceback.walk_stack(frame) if frame else ():
        if outer.f_code is Interruption.call.__code__:
            break
        if signals.is_handler(outer):
            return
    for one in _signalled.copy():
        # The cleanup of an exit may finish, unless the lease is lost.
        is_exiting = signals.exit_in(sys.exception(), one.outer_error)
        if one._is_due() and (not is_exiting or one._is_lost()):
            one._raise_if_cancelled()


def _prepare_wake() -> bool:
    """Installs `_wake`, unless the program has a handler. False if the signal cannot be used."""
    if sys.platform == "win32":
        return False
    if signal.getsignal(WAKE_SIGNAL) is signal.SIG_DFL:
        signal.signal(WAKE_SIGNAL, _wake)
    is_blocked = WAKE_SIGNAL in signal.pthread_sigmask(signal.SIG_BLOCK, ())
    return not is_blocked and not native.is_green()


class Interruption:
    """One call that the session's loop can cancel. No exception arrives after `call` has returned.

    If the work swallows the exception, it is raised again, by the last rule of `repeat.py`."""

    def __init__(self, subject: str, is_lost: Callable[[], object]) -> None:
        self.thread = green.caller()
        #: The exception that was already being handled before the call.
        self.outer_error = sys.exception()
        self._subject, self._is_lost = subject, is_lost
        self._lock = RLock()
        self._is_running = False
        #: Set by `cancel`. Each call has its own subclass, so a nested call does not catch it.
        self._kind: type[Cancelled] | None = None
        #: Whether a nested call or `_wake` has raised this call's exception.
        self._is_raised = False
        #: Not empty once the work has dropped its last reference to the exception.
        self._drops: list[None] = []
        self._repeat_at = 0.0
        #: The earliest time of the next WAKE_SIGNAL, and the pause after it.
        self._wake_at, self._wake_pause = 0.0, WAKE_PAUSE
        self._can_signal = self.thread is threading.main_thread() and _prepare_wake()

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
            if replaced := signals.exit_in(error, self.outer_error):
                raise replaced from None
            # A thread has only one pending exception. Ours may have replaced that of an outer call.
            for one in uncancelled:
                one._raise_if_cancelled()
        return self._kind is None

    def cancel(self) -> None:
        """Raises Cancelled in the work. Only the first call does, so that cleanup can finish."""
        with self._lock:
            if self._kind is None:
                _let_psycopg_cancel(Cancelled)
                # A finalizer in Python could swallow the exception of a signal. This one is in C.
                finalizer = functools.partial(self._drops.append, None)
                self._kind = type("Cancelled", (Cancelled,), {"__del__": staticmethod(finalizer)})
                self._send()
                self._follow()

    def _send(self) -> None:
        assert self._kind is not None
        self._drops.clear()
        self._is_raised = False
        self._repeat_at = monotonic() + repeat.SWALLOWED_SECONDS
        if self._can_signal and signal.getsignal(WAKE_SIGNAL) is _wake:
            if self not in _signalled:
                _signalled.append(self)
        elif self._is_running:
            raise_in(self.thread, self._kind, self._is_due)

    def _follow(self) -> None:
        with self._lock:
            if not self._is_running:
                if self in _signalled:
                    _signalled.remove(self)
                return
            if not self._drops:
                self._repeat_at = monotonic() + repeat.SWALLOWED_SECONDS
            elif monotonic() >= self._repeat_at and self._is_lost():
                repeat.log_repeat(self._subject)
                self._send()
            if self in _signalled and self._is_due():
                self._signal()
        timers.call_later(repeat.POLL_SECONDS, self._follow)

    def _signal(self) -> None:
        if monotonic() >= self._wake_at and self.thread.ident is not None:
            self._wake_at = monotonic() + self._wake_pause
            self._wake_pause *= 2
            signal.pthread_kill(self.thread.ident, WAKE_SIGNAL)

    def _is_due(self) -> bool:
        return self._is_running and not self._is_raised

    def _raise_if_cancelled(self) -> None:
        with self._lock:
            if self._kind is not None:
                self._is_raised = True
                raise self._kind
