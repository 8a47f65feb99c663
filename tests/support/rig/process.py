"""A server process of any program, with its folder and its addresses."""

import contextlib
import os
import shutil
import signal
import socket
import subprocess
import tempfile
import time
from collections.abc import Callable, Mapping, Sequence
from pathlib import Path

from .waiting import WAIT_SECONDS_MAX, until

MEMORY = Path("/dev/shm")
#: Each member of etcd allocates 128 MB for its log. A container's /dev/shm is often smaller.
MEMORY_BYTES_MIN = 2 << 30


def new_folder(stack: contextlib.ExitStack, *, in_memory: bool = False) -> Path:
    """A temporary folder. `in_memory` has an effect only if there is enough room."""
    fits = in_memory and MEMORY.is_dir() and shutil.disk_usage(MEMORY).free >= MEMORY_BYTES_MIN
    folder = tempfile.TemporaryDirectory(prefix="tenure-test-", dir=MEMORY if fits else None)
    return Path(stack.enter_context(folder))


def reserve_address(stack: contextlib.ExitStack) -> str:
    """An address that a server can listen on, and that stays reserved while the server is down."""
    reservation = stack.enter_context(socket.socket())
    reservation.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
    reservation.bind(("127.0.0.1", 0))
    return f"127.0.0.1:{reservation.getsockname()[1]}"


class Process:
    """A program that runs in the folder of its log. It is killed when the stack closes."""

    def __init__(self, stack: contextlib.ExitStack, log: Path, user: int | None = None) -> None:
        #: Has stdout and stderr of all starts.
        self.log = log
        self.folder = log.parent
        self._user = user
        self._process: subprocess.Popen[bytes] | None = None
        #: Where the output of the latest start begins in the log.
        self._offset = 0
        log.touch()
        stack.callback(self.kill)

    @property
    def pid(self) -> int:
        assert self._process is not None, f"{self.log.stem} is not running"
        return self._process.pid

    @property
    def is_running(self) -> bool:
        return self._process is not None and self._process.poll() is None

    def spawn(self, command: Sequence[str | Path], variables: Mapping[str, str] = {}) -> None:
        assert not self.is_running, f"{self.log.stem} is running already"
        with self.log.open("ab") as log:
            self._offset = log.tell()
            self._process = subprocess.Popen(
                command,
                cwd=self.folder,
                env={**os.environ, **variables},
                user=self._user,
                stdin=subprocess.DEVNULL,
                stdout=log,
                stderr=log,
            )

    def wait_until(self, is_ready: Callable[[str], object]) -> None:
        """Waits until `is_ready` accepts the output of the latest start. Fails on an exit."""

        def probe() -> object:
            was_running = self.is_running
            output = self.log.read_bytes()[self._offset :].decode(errors="replace")
            assert was_running, f"{self.log.stem} exited: {output[-2_000:]}"
            return is_ready(output)

        until(f"{self.log.stem} to be ready", probe)

    def stop(self, how: signal.Signals = signal.SIGTERM) -> int | None:
        """Sends the signal if the process runs, and waits for its exit code."""
        if self._process is None:
            return None
        self._process.send_signal(how)
        code = self._process.wait(WAIT_SECONDS_MAX)
        self._process = None
        return code

    def kill(self) -> None:
        self.stop(signal.SIGKILL)


def start_server(
    stack: contextlib.ExitStack, command: Sequence[str | Path], is_ready: Callable[[str], object]
) -> Process:
    """Starts a program such as Redis in a new folder, and waits until `is_ready` accepts its log."""
    process = Process(stack, new_folder(stack) / f"{Path(command[0]).name}.log")
    process.spawn(command)
    process.wait_until(is_ready)
    return process


def cpu_of(pid: int) -> float:
    """Reads the clock that `clock_getcpuclockid` returns on Linux. /proc has steps of 10 ms."""
    return time.clock_gettime(~pid << 3 | 2)
