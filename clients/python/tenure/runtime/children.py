"""The processes that one call of a blocking work has started. Only Linux lists them."""

import contextlib
import os
import signal
import sys
import threading
import time
from pathlib import Path

from . import native


class Children:
    """Created in the work's thread. It ignores that thread's older children."""

    def __init__(self) -> None:
        self._thread = threading.get_native_id()
        #: None elsewhere, and under gevent, where all greenlets share the children of one thread.
        self._since: float | None = None
        if sys.platform == "linux" and not native.is_green():
            self._since = time.clock_gettime(time.CLOCK_BOOTTIME)
        #: The start time of each process that has had a signal. It may have lost its parent since.
        self._signalled: dict[int, int] = {}

    def send(self, kills: bool) -> bool:
        """Sends SIGKILL or SIGTERM to the children and their descendants. False if there are none."""
        if self._since is None:
            return False
        since = int(self._since * os.sysconf("SC_CLK_TCK"))
        own = _children(f"self/task/{self._thread}")
        pending = [pid for pid in own if (_start_time(pid) or 0) >= since] + self.running()
        found = {}
        while pending:
            pid = pending.pop()
            if (
                pid not in found
                and not _is_shared(pid)
                and (start_time := _start_time(pid)) is not None
            ):
                found[pid] = start_time
                pending += _children(f"{pid}/task/*")
        self._signalled = self._signalled | found
        for pid in found:
            with contextlib.suppress(OSError):
                os.kill(pid, signal.SIGKILL if kills else signal.SIGTERM)
        return bool(found)

    def running(self) -> list[int]:
        """The processes that have had a signal, and have not ended."""
        return [pid for pid, began in self._signalled.items() if _start_time(pid) == began]


def _children(threads: str) -> list[int]:
    pids: list[int] = []
    with contextlib.suppress(OSError):  # The process has ended.
        for file in Path("/proc").glob(f"{threads}/children"):
            pids += map(int, file.read_bytes().split())
    return pids


# A work may be the first to use a pool of `multiprocessing` that serves the whole program.
def _is_shared(pid: int) -> bool:
    with contextlib.suppress(OSError):
        return b"from multiprocessing." in Path(f"/proc/{pid}/cmdline").read_bytes()
    return False


# In clock ticks since the boot. None if the process has ended.
def _start_time(pid: int) -> int | None:
    try:
        fields = Path(f"/proc/{pid}/stat").read_bytes().rpartition(b")")[2].split()
    except OSError:
        return None
    return None if fields[0] == b"Z" else int(fields[19])
