"""The processes of one job, and the faults that hit them.

All workers append their output to one file, so the order of its lines is the order of events.
"""

import contextlib
import itertools
import os
import re
import subprocess
from collections.abc import Callable
from dataclasses import dataclass

from rig import new_folder, until
from rig.worker import Worker

LINE = re.compile(
    r"(?P<holder>w\d+) (?P<action>works|acquired|read|wrote|finished)"
    r"(?: on)?(?: \d+| (?!with )(?P<lease>\S+))?(?: with token (?P<token>\d+))?"
)


@dataclass(frozen=True)
class Event:
    #: The position among the job's events.
    index: int
    holder: str
    action: str
    lease: str
    #: None for the programs in tests/bench/peers that have no token.
    token: int | None


class Fleet:
    def __init__(
        self, stack: contextlib.ExitStack, job: str, command: list[str], environment: dict[str, str]
    ) -> None:
        self.workers: dict[str, Worker] = {}
        self._stack, self._job, self._command = stack, job, command
        # Unbuffered, Python writes a line and its line end separately.
        self._environment = os.environ | {"PYTHONUNBUFFERED": ""} | environment
        folder = new_folder(stack)
        self._stdout = stack.enter_context((folder / "stdout").open("ab"))
        self._stderr = stack.enter_context((folder / "stderr").open("ab"))
        self._reader = stack.enter_context((folder / "stdout").open())
        self._folder, self._partial_line = folder, ""
        self._events: list[Event] = []
        self._numbers = itertools.count(1)
        stack.callback(self._print_output)

    def start(self, count: int) -> None:
        """Starts more workers. Their names are w1, w2 and so on."""
        for _ in range(count):
            name = f"w{next(self._numbers)}"
            process = subprocess.Popen(
                [*self._command, name],
                stdin=subprocess.DEVNULL,
                stdout=self._stdout,
                stderr=self._stderr,
                env=self._environment,
                # Not a new session: Linux shares the CPU between sessions (autogroup), so the
                # workers would starve the servers.
                process_group=0,
            )
            self.workers[name] = Worker(process)
            self._stack.callback(self.workers[name].kill)

    def wait_for_first_step(self) -> None:
        processes = [worker.process for worker in self.workers.values()]
        until("a first step", lambda: self.events() or any(p.poll() for p in processes))
        assert self.events(), "a worker failed at its start"

    def events(self, start: int = 0, **fields: object) -> list[Event]:
        """The events from index `start` on that have these field values."""
        *lines, self._partial_line = (self._partial_line + self._reader.read()).split("\n")
        for line in filter(None, map(LINE.fullmatch, lines)):
            lease, token = line["lease"] or self._job, int(line["token"]) if line["token"] else None
            self._events.append(
                Event(len(self._events), line["holder"], line["action"], lease, token)
            )
        return [event for event in self._events[start:] if fields.items() <= vars(event).items()]

    def stop_holder(self, accept: Callable[[Event], bool] = lambda _: True) -> Event:
        """Stops a worker in the middle of a step, and returns that step. `accept` can reject the
        step while its worker is stopped."""
        seen = len(self.events())

        def attempt() -> Event | None:
            nonlocal seen
            assert not self.events(action="finished"), "the job finished before the fault"
            steps = [event for event in self.events(seen) if event.action in ("works", "read")]
            if not steps:
                return None
            step, seen = steps[-1], steps[-1].index + 1
            self.workers[step.holder].stop()
            if not self.events(seen, holder=step.holder, lease=step.lease) and accept(step):
                return step
            self.workers[step.holder].resume()
            return None

        return until("a holder at work", attempt)

    def wait_for_successor(self, step: Event) -> None:
        """Waits until another worker has made progress on the step's lease."""
        action = "wrote" if step.action == "read" else "works"

        def successors() -> set[str]:
            later = self.events(step.index, lease=step.lease, action=action)
            return {event.holder for event in later} - {step.holder}

        until(f"a successor of {step}", successors)

    def _print_output(self) -> None:
        """Prints the end of the workers' output, which pytest shows after a failure."""
        for name in ("stdout", "stderr"):
            print((self._folder / name).read_text()[-2_000:])
