"""Lets a test about something else run without a server."""

import contextlib
import itertools
import threading
import time
from collections.abc import Iterator

from ..leases import blocks
from ..outcome import NestedHold, Refused
from ..runtime import native, timers
from ..service.lock import Locks
from ..service.service import local_locks
from ..sync import Guard, Session
from .fakes import FakeSyncGuard, _unconnected

POLL_SECONDS = 0.005


class _LocalLocks(Locks):
    """Locks within this process. Waiters are not served in order."""

    def __init__(self) -> None:
        super().__init__(Session(_unconnected(), exit_if_stuck=False))
        self._guards: dict[str, Guard] = {}
        self._tokens = itertools.count(1)
        self._mutex = threading.Lock()

    def hold(self, name: str, ttl: float, timeout: float) -> Guard:
        del ttl
        ends = native.monotonic() + timeout
        while (guard := self._try(name, ends)) is None:
            time.sleep(POLL_SECONDS)
        return guard

    async def hold_async(self, name: str, ttl: float, timeout: float) -> Guard:
        del ttl
        ends = native.monotonic() + timeout
        while (guard := self._try(name, ends)) is None:
            await timers.sleep(POLL_SECONDS)
        return guard

    def _try(self, name: str, ends: float) -> Guard | None:
        with self._mutex:
            holder = self._guards.get(name)
            if holder is None or not holder.is_held():
                self._guards[name] = FakeSyncGuard(name, next(self._tokens))
                return self._guards[name]
        if blocks.enclosing(holder._inner._grant):
            raise NestedHold({"code": "held", "message": f"this code runs under {name!r} already"})
        if native.monotonic() >= ends:
            raise Refused({"code": "still_held", "message": f"{name!r} is still held"})
        return None


@contextlib.contextmanager
def without_server() -> Iterator[None]:
    """In this block, each `Service` starts no leader or job, and its locks exclude only the callers
    in this process. It also decorates a test. A running `Server` takes precedence."""
    locks = _LocalLocks()
    local_locks.append(locks)
    try:
        yield
    finally:
        local_locks.remove(locks)
