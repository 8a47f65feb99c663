"""Stops the replicas on SIGTERM and at the program's exit. `replica.py` numbers the steps.

    SIGTERM ──▶ steps 1 and 2, while the program continues ──▶ SIGTERM again ──▶ the exit
    the main thread ends ──▶ step 1 ──▶ Python waits for other threads ──▶ steps 2 and 3

The second SIGTERM is that of `sync/shutdown.py`. Its handler exists only if the program has none.
"""

import atexit
import contextlib
import functools
import importlib
import os
import signal
import threading

from ..runtime import native, system, terminate
from ..sync import shutdown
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


@functools.cache
def stop_tasks_before_pools() -> None:
    """A job that finishes during the exit may need a pool of threads or processes. Pools refuse
    work from their own exit hook on, which runs before `atexit`. The latest hook runs first."""
    for pools in ("concurrent.futures.thread", "concurrent.futures.process"):
        importlib.import_module(pools)
    threading._register_atexit(lambda: _stop_tasks(_started()))  # type: ignore[attr-defined]


def _started() -> list[Replica]:
    return [replica for replica in replicas.copy() if replica.is_started]


def _stop_tasks(stopping: list[Replica]) -> None:
    for replica in stopping:
        replica.begin_stop()
    for replica in stopping:
        replica.stop_tasks()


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
    with contextlib.suppress(RuntimeError):  # The main thread has ended already.
        threading._register_atexit(_end_other_threads)  # type: ignore[attr-defined]
    native.Thread("tenure-stop", _repeat_sigterm)
    return True


def _repeat_sigterm() -> None:
    try:
        _finish_work()
    finally:
        if take_postponed_exit():
            os.kill(os.getpid(), signal.SIGTERM)


# The main thread may have ended without the second SIGTERM. No other thread may outlive the first.
def _end_other_threads() -> None:
    if is_terminating:
        _on_exit()
        shutdown.end_process_soon()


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
