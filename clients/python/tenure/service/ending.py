"""Stops the replicas on SIGTERM and at the program's exit. `replica.py` numbers the steps.

    SIGTERM ──▶ steps 1 and 2, while the program continues ──▶ SIGTERM again ──▶ the exit
    the main thread ends ──▶ step 1, while Python waits for other threads ──▶ steps 2 and 3

The second SIGTERM is that of `sync/shutdown.py`. Its handler exists only if the program has none.
"""

import atexit
import functools
import os
import signal
import threading

from ..runtime import native, system, terminate
from ..runtime.fork import Process, process
from ..sync import shutdown, work
from .lock import postponed_exit, take_postponed_exit
from .replica import Replica

#: The replicas of this process that have not stopped.
replicas: set[Replica] = set()
#: Whether a SIGTERM has been postponed.
is_terminating = False


def register(replica: Replica) -> None:
    """Stops the replica on SIGTERM and at the exit. Idempotent."""
    replicas.add(replica)
    terminate.postpone = _on_sigterm
    terminate.install()


def precede_handler() -> None:
    """Stops the tasks before the server learns of a SIGTERM. uvicorn ends a worker by that signal,
    without exit hooks."""
    handler = signal.getsignal(signal.SIGTERM)

    def stop_and_repeat() -> None:
        _stop_tasks(_started())
        os.kill(os.getpid(), signal.SIGTERM)

    def on_sigterm(*_: object) -> None:
        signal.signal(signal.SIGTERM, handler)
        native.Thread("tenure-stop", stop_and_repeat)

    if threading.current_thread() is threading.main_thread():
        signal.signal(signal.SIGTERM, on_sigterm)


@functools.cache
def follow_main_thread(_owner: Process) -> None:
    """Stops the tasks when the main thread ends. `atexit` runs only after all other threads."""

    def follow() -> None:
        threading.main_thread().join()
        _stop_tasks(_started())
        if is_terminating:  # No other thread may outlive the first SIGTERM.
            _on_exit()
            shutdown.end_process_soon()

    if not native.is_green():
        native.Thread("tenure-exit", follow)


def _started() -> list[Replica]:
    return [replica for replica in replicas.copy() if replica.is_started]


def _stop_tasks(stopping: list[Replica]) -> None:
    work.is_process_ending.append(None)
    for replica in stopping:
        replica.begin_stop()
    for replica in stopping:
        replica.stop_tasks()
    work.kill_children(only_if_stopped=True)


def _finish_work() -> None:
    stopping = list(replicas.copy())
    _stop_tasks(stopping)
    for replica in stopping:
        replica.close_locks()


def _on_sigterm() -> bool:
    global is_terminating
    stopping = list(replicas.copy())
    if is_terminating or not any(one.is_started or one.locks.open for one in stopping):
        postponed_exit.clear()
        return False
    is_terminating = True
    if not any(replica.is_awaited for replica in stopping):  # Otherwise `run` returns.
        postponed_exit.append(None)
    follow_main_thread(process())
    native.Thread("tenure-stop", _repeat_sigterm)
    return True


def _repeat_sigterm() -> None:
    try:
        _finish_work()
    finally:
        if take_postponed_exit():
            os.kill(os.getpid(), signal.SIGTERM)


def _on_exit() -> None:
    postponed_exit.clear()
    _finish_work()


def _after_in_child() -> None:
    global is_terminating
    is_terminating = False
    postponed_exit.clear()
    replicas.clear()


# This runs before the hook that closes the sessions.
atexit.register(_on_exit)
system.register_at_fork(after_in_child=_after_in_child)
