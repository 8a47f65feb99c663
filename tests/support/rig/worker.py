"""A process tree that a test can freeze. Only this module of the rig needs psutil."""

import contextlib
import subprocess
from collections.abc import Callable
from pathlib import Path

import psutil

from .waiting import until


class Worker:
    """A process and its descendants. Together they stand for one machine."""

    def __init__(self, process: subprocess.Popen[bytes]) -> None:
        self.process = process
        self._stopped: list[psutil.Process] = []

    def stop(self) -> None:
        if self.process.poll() is not None:
            return
        # A process can fork until it is stopped, so repeat until no new one appears.
        known = None
        while known != len(self._stopped):
            known = len(self._stopped)
            self._stop_tree(self.process.pid)

    def resume(self) -> None:
        self._each(psutil.Process.resume)
        self._stopped = []

    def kill(self) -> None:
        self.stop()
        # Children first: the kernel wakes a stopped process group when it becomes an orphan.
        self._stopped.reverse()
        self._each(psutil.Process.kill)
        self.process.wait()

    def exit_code(self) -> int:
        until("a worker to exit", lambda: self.process.poll() is not None)
        return self.process.returncode

    def _stop_tree(self, pid: int) -> None:
        with contextlib.suppress(psutil.NoSuchProcess, FileNotFoundError, ProcessLookupError):
            process = psutil.Process(pid)
            process.suspend()
            if process not in self._stopped:
                self._stopped.append(process)
            # `process.children` reads all of /proc, which can take longer than a step.
            for children in Path(f"/proc/{pid}/task").glob("*/children"):
                for child in children.read_text().split():
                    self._stop_tree(int(child))

    def _each(self, action: Callable[[psutil.Process], None]) -> None:
        for process in self._stopped:
            with contextlib.suppress(psutil.NoSuchProcess):
                action(process)
