"""Releases leases on SIGTERM, the signal with which service managers stop a program.

    SIGTERM ──▶ each task that opened a session is cancelled, as Ctrl-C cancels the main task
            ──▶ its `async with` blocks end: the work first, then the lease, then the session
            ──▶ the last session to close raises SystemExit(143)

This happens only if the program has no SIGTERM handler. The client never replaces the handler of a
program or framework, whether that is set before or after a session opens. A second SIGTERM ends the
process at once. `sync/shutdown.py` does the same for threads.
"""

import asyncio
import signal
import threading
from collections.abc import Awaitable, Callable
from types import FrameType

from .system import register_at_fork

#: The conventional exit code after SIGTERM.
EXIT_CODE = 128 + signal.SIGTERM

_open: list[Termination] = []
_mask = threading.local()
#: Called by the signal handler, in the main thread. Set while a session of `tenure.sync` is open.
#: Returns whether the main thread must exit now.
stop_threads: Callable[[], bool] | None = None
#: Called before that. True if a `Service` first ends its work, and then repeats the signal.
postpone: Callable[[], bool] | None = None


class Termination:
    """Ends one session on SIGTERM. It cancels the task that opened the session, or calls `close` if
    that task has ended."""

    def __init__(self, close: Callable[[], Awaitable[None]]) -> None:
        self._close = close
        self._loop = asyncio.get_running_loop()
        self._task = asyncio.current_task()
        #: Whether a SIGTERM has arrived.
        self.is_asked = False

    def begin(self) -> None:
        """The session is open."""
        if threading.current_thread() is not threading.main_thread():
            return  # Only the main thread may set a handler.
        # During a shutdown, keep the default handler, so that a second SIGTERM ends the process.
        if not any(one.is_asked for one in _open):
            install()
        _open.append(self)

    def end(self) -> None:
        """The session is closed."""
        if self in _open:
            _open.remove(self)
        uninstall_if_unused()

    def is_last(self) -> bool:
        """Whether this is the last session to close after a SIGTERM."""
        return self.is_asked and not _open

    def is_running(self) -> bool:
        """Whether the session's event loop can still release anything."""
        return self._loop.is_running()

    def ask(self) -> None:
        """Schedules the session's end. Safe in any thread and in a signal handler."""
        self._loop.call_soon_threadsafe(self._cancel)

    def _cancel(self) -> None:
        self.is_asked = True
        if self._task is None or self._task.done():
            # Opened by a framework's start hook, for example.
            self._task = self._loop.create_task(self._leave())
        else:
            self._task.cancel()
        self._task.add_done_callback(_retrieve)

    async def _leave(self) -> None:
        await self._close()
        if self.is_last():
            raise SystemExit(EXIT_CODE)


def install() -> None:
    """Handles SIGTERM, unless the program has a handler. Only the main thread can do this."""
    is_main = threading.current_thread() is threading.main_thread()
    if is_main and signal.getsignal(signal.SIGTERM) is signal.SIG_DFL:
        signal.signal(signal.SIGTERM, _on_signal)


def uninstall_if_unused() -> None:
    """Restores the default action if no session is open."""
    if not _open and stop_threads is None and threading.current_thread() is threading.main_thread():
        _restore()


def _on_signal(number: int, _frame: FrameType | None) -> None:
    if postpone is not None and postpone():
        return
    _restore()
    running = [one for one in _open if one.is_running()]
    for one in running:
        one.ask()
    if stop_threads is not None:
        must_exit = stop_threads()
        if must_exit and not running:
            raise SystemExit(EXIT_CODE)
    elif not running:
        signal.raise_signal(number)


def _restore() -> None:
    if signal.getsignal(signal.SIGTERM) is _on_signal:
        signal.signal(signal.SIGTERM, signal.SIG_DFL)


def _retrieve(task: asyncio.Task[None]) -> None:
    """Marks the task's SystemExit as seen: else asyncio reports it as never retrieved."""
    if not task.cancelled():
        task.exception()


# SIGTERM must end a forked child at once, as `multiprocessing.Process.terminate` expects. Python
# discards signals that arrive before the child's fork hooks have run, so block SIGTERM until then.
def _before_fork() -> None:
    # A stack, because a signal handler can fork while this fork waits in `parking.py`.
    masks = vars(_mask).setdefault("before", [])
    masks.append(signal.pthread_sigmask(signal.SIG_BLOCK, [signal.SIGTERM]))


def _after_in_parent() -> None:
    signal.pthread_sigmask(signal.SIG_SETMASK, _mask.before.pop())


def _after_in_child() -> None:
    global stop_threads
    stop_threads = None
    _open.clear()
    _restore()
    signal.pthread_sigmask(signal.SIG_SETMASK, _mask.before.pop())


register_at_fork(
    before=_before_fork, after_in_parent=_after_in_parent, after_in_child=_after_in_child
)
