"""A running program, whose lines of output arrive in a queue with the test's own time."""

import base64
import contextlib
import json
import os
import queue
import signal
import subprocess
import tempfile
import threading
import time
from collections.abc import Sequence
from dataclasses import dataclass

from rig import WAIT_SECONDS_MAX, Cluster, Member

from .programs import Access, Program

ERROR_BYTES = 1_500


@dataclass(frozen=True)
class Setting:
    """What the programs of one case have in common."""

    #: Ends the programs when the case ends.
    stack: contextlib.ExitStack
    cluster: Cluster
    access: Access
    ttl: int
    #: Makes the case's names unique in the cluster.
    case: str


@dataclass(frozen=True)
class Output:
    process: Process
    #: The monotonic clock when the test read it.
    at: float
    #: A line, or None if the process has exited.
    line: str | None


class Process:
    def __init__(
        self,
        setting: Setting,
        program: Program,
        members: Sequence[Member],
        name: str,
        value: str,
        outputs: queue.Queue[Output] | None = None,
    ) -> None:
        self.program, self.value = program, value
        self._outputs = outputs or queue.Queue()
        self._errors = setting.stack.enter_context(tempfile.TemporaryFile(buffering=0))  # noqa: SIM115
        self._process = subprocess.Popen(
            program.arguments(name, value, setting.ttl),
            env=program.environment(setting.access, members, setting.ttl),
            stdin=subprocess.PIPE,
            stdout=subprocess.PIPE,
            stderr=self._errors,
            bufsize=0,
        )
        setting.stack.callback(self.kill)
        threading.Thread(target=self._read, daemon=True).start()

    @property
    def has_succeeded(self) -> bool:
        return self._process.returncode == 0

    def request(self) -> None:
        """Sends a line. If the process has exited, the queue reports that."""
        assert self._process.stdin
        with contextlib.suppress(BrokenPipeError):
            self._process.stdin.write(b"\n")

    def interrupt(self) -> None:
        self._process.send_signal(signal.SIGINT)

    def kill(self) -> None:
        self._process.kill()
        self._process.wait()

    def next_line(self) -> str:
        """Waits for a line of a process that has its own queue, and that must not exit."""
        try:
            line = self._outputs.get(timeout=WAIT_SECONDS_MAX).line
        except queue.Empty:
            raise AssertionError(self.describe(f"is silent for {WAIT_SECONDS_MAX} s")) from None
        assert line is not None, self.describe("has exited")
        return line

    def describe(self, what: str) -> str:
        """`what`, with the program's name and the end of its error output."""
        # The process shares this file's position, which a seek would move.
        start = max(0, self._errors.tell() - ERROR_BYTES)
        errors = (
            os.pread(self._errors.fileno(), ERROR_BYTES, start).decode(errors="replace").strip()
        )
        return f"{self.program.label} {self.value} {what}" + (f":\n{errors}" if errors else "")

    def _read(self) -> None:
        assert self._process.stdout
        with self._process.stdout as lines:
            for line in lines:
                text = line.decode().strip()
                text = self._from_etcdctl(text) if self.program.is_etcdctl else text
                self._outputs.put(Output(self, time.monotonic(), text))
        self._process.wait()
        self._outputs.put(Output(self, time.monotonic(), None))

    def _from_etcdctl(self, line: str) -> str:
        """etcdctl prints a key as JSON. Returns the line that the other programs would print."""
        try:
            key = json.loads(line)["kvs"][0]
        except ValueError, LookupError:
            return line
        if self.program.recipe == "observe":
            return base64.b64decode(key["value"]).decode()
        return f"holds {key['create_revision']}"
