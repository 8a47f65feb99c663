"""Stops the replicas on SIGTERM and at the program's exit. `replica.py` numbers the steps.

    SIGTERM ──▶ steps 1 and 2, while the program continues ──▶ SIGTERM again ──▶ the exit
    the main thread ends ──▶ step 1 ──▶ Python waits for other threads ──▶ steps 2 and 3

The second SIGTERM is that of `sync/shutdown.py`. Its handler exists only if the program has none.
"""

import atexit
import functools
import importlib
import os
import signal
import threading

from ..runtime import native, system, terminate
from .replica import Replica

#: The replicas of this process that have not stopped.
replicas: set[Replica] = set()
#: Whether the program exits already, so that a repeated SIGTERM would only cut that short.
_is_exiting = False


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


def _on_sigterm() -> bool:
    stopping = list(replicas.copy())
    if any(replica.locks.is_terminating for replica in stopping):
        return False
    if not any(replica.is_started or replica.locks.open for replica in stopping):
        return False
    for replica in stopping:
        replica.locks.is_terminating = True
    repeats = not any(replica.is_awaited for replica in stopping)
    native.Thread("tenure-stop", lambda: _terminate(stopping, repeats))
    return True


def _terminate(stopping: list[Replica], repeats: bool) -> None:
    try:
        _stop_tasks(stopping)
        for replica in stopping:
            replica.close_locks()
    finally:
        if repeats and not _is_exiting:
            os.kill(os.getpid(), signal.SIGTERM)


def _on_exit() -> None:
    global _is_exiting
    _is_exiting = True
    for replica in replicas.copy():
        replica.stop_tasks()
        replica.close_locks()


# This runs before the hook that closes the sessions.
atexit.register(_on_exit)
system.register_at_fork(after_in_child=replicas.clear)
