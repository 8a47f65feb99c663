"""The replicas of a service, and their supervisor.

All replicas write to one pipe, so the order of its lines is the order of events.
"""

import contextlib
import itertools
import os
import subprocess
import threading
import time
from collections.abc import Callable
from dataclasses import dataclass
from pathlib import Path

from rig import new_folder, until

from .judge import Line, Term, terms_of


@dataclass(frozen=True)
class Replica:
    process: subprocess.Popen[bytes]
    stderr: Path


class Replicas:
    def __init__(
        self, stack: contextlib.ExitStack, command: list[str], variables: dict[str, str]
    ) -> None:
        #: The supervised replicas, by process id. None of them may exit.
        self.running: dict[int, Replica] = {}
        self._command, self._folder = command, new_folder(stack)
        # Unbuffered, Python writes a line and its line end separately.
        self._environment = os.environ | {"PYTHONUNBUFFERED": ""} | variables
        self._lines: list[Line] = []
        self._numbers = itertools.count(1)
        self._stack = stack
        output, self._pipe = os.pipe()
        reader = threading.Thread(target=self._read, args=[output])
        reader.start()
        stack.callback(reader.join)
        stack.callback(os.close, self._pipe)

    def start(self) -> None:
        stderr = self._folder / f"replica{next(self._numbers)}"
        with stderr.open("wb") as log:
            process = subprocess.Popen(
                self._command,
                stdin=subprocess.DEVNULL,
                stdout=self._pipe,
                stderr=log,
                env=self._environment,
            )
        self._stack.callback(process.wait)
        self._stack.callback(process.kill)
        self.running[process.pid] = Replica(process, stderr)

    def kill(self, pid: int, term: Term) -> None:
        """Kills the leader, and records the end of its term."""
        process = self.running.pop(pid).process
        process.kill()
        process.wait()
        os.write(self._pipe, f"killed with token {term.token}\n".encode())

    def terms(self) -> list[Term]:
        return terms_of(list(self._lines))

    def wait[Found](self, what: str, probe: Callable[[], Found | None]) -> Found:
        """Like `until`, but fails at once if the output is wrong or a replica has exited."""

        def checked() -> Found | None:
            self.terms()
            for replica in self.running.values():
                code = replica.process.poll()
                assert code is None, f"{replica.stderr.name} exited with {code} before {what}"
            return probe()

        return until(what, checked)

    def end_of(self, term: Term) -> float:
        """Waits until a term has ended, and returns the time of that."""
        return self.wait(
            f"the end of token {term.token}",
            lambda: next(t.ended_at for t in self.terms() if t.token == term.token),
        )

    def successor(self, term: Term) -> Term:
        return self.wait(
            f"a successor of token {term.token}",
            lambda: next((t for t in self.terms() if t.token > term.token), None),
        )

    def output(self) -> str:
        """The replicas' output, for the report of a failure."""
        lines = [f"{line.at - self._lines[0].at:8.3f} {line.text}" for line in self._lines]
        logs = [f"{log.name}:\n{log.read_text()[-600:]}" for log in sorted(self._folder.iterdir())]
        return "\n".join(lines + logs)

    def _read(self, output: int) -> None:
        with open(output) as lines:
            for text in lines:
                self._lines.append(Line(time.monotonic(), text.rstrip("\n")))
