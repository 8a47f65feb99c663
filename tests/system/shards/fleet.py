"""The workers of one pool. Each is a conformance driver, or the command with `work.sh`.

A worker prints the start and the end of each shard's work, with the time on the machine's clock.
"""

import contextlib
import itertools
import json
import math
import os
import subprocess
import time
from collections import Counter
from collections.abc import Sequence
from dataclasses import dataclass
from pathlib import Path

import pytest
from conformance.drivers import DRIVERS
from rig import TENURE_BIN, Tenure, new_folder, until
from rig.worker import Worker

from .judge import Term

POOL = "billing/outbox"
LANGUAGES = ("python", "go", "node", "rust", "command")
DRIVER = {driver.name: driver for driver in DRIVERS}
WORK = Path(__file__).with_name("work.sh")


def prerequisites(languages: Sequence[str]) -> list[pytest.MarkDecorator]:
    return [mark for it in languages if it in DRIVER for mark in DRIVER[it].prerequisites]


@dataclass(frozen=True)
class Options:
    count: int = 256
    ttl_ms: int = 15_000
    #: How long a shard's work needs to stop.
    linger_ms: int = 200
    #: The work of this slot fails at once.
    fail_slot: int | None = None


class Replica:
    """One worker."""

    def __init__(
        self,
        stack: contextlib.ExitStack,
        name: str,
        language: str,
        endpoints: str,
        options: Options,
    ) -> None:
        self.name, self.language = name, language
        self.count = options.count
        self.terms: list[Term] = []
        folder = new_folder(stack)
        self.log = folder / "stderr"
        variables = {"TENURE_ENDPOINTS": endpoints, "TENURE_HOLDER": name, "DRIVER_OPEN": "1"}
        with (folder / "stdout").open("ab") as stdout, self.log.open("ab") as stderr:
            self.process = subprocess.Popen(
                _command(options) if language == "command" else DRIVER[language].command,
                env=os.environ | variables,
                stdin=subprocess.PIPE,
                stdout=stdout,
                stderr=stderr,
                process_group=0,
            )
        self._tree = Worker(self.process)
        stack.callback(self._print_log)
        stack.enter_context(self.process)
        stack.callback(self._tree.kill)
        self._output = stack.enter_context((folder / "stdout").open())
        self._partial_line = ""
        self._has_returned = False
        self._open: dict[tuple[int, int], Term] = {}
        fields = {key: value for key, value in vars(options).items() if value is not None}
        self._send(id=1, op="shards", name=POOL, **fields)

    def read(self) -> None:
        *lines, self._partial_line = (self._partial_line + self._output.read()).split("\n")
        for line in map(json.loads, lines):
            if "started" in line:
                term = Term(self.name, line["slot"], int(line["started"]), line["at_ms"] / 1_000)
                term.count = self.count
                self._open[term.slot, term.token] = term
                self.terms.append(term)
            elif "stopped" in line:
                if ended := self._open.pop((line["slot"], int(line["stopped"])), None):
                    ended.end = line["at_ms"] / 1_000
            elif line.get("id") == 1:
                assert "error" not in line, f"{self.name}: {line}"
                self._has_returned = True

    def share(self) -> int:
        return len(self._open)

    def stop(self) -> None:
        """As at SIGTERM."""
        if self.language == "command":
            self.process.terminate()
        self._send(id=2, op="stop", call=1)

        def has_ended() -> bool:
            self.read()
            return self._has_returned or self.process.poll() is not None

        until(f"the end of {self.name}", has_ended)

    def kill(self) -> None:
        self._tree.kill()
        self.read()
        for term in self._open.values():
            term.end = time.time()
        self._open.clear()

    def _print_log(self) -> None:
        if log := self.log.read_text(errors="replace"):
            print(f"{self.name} has {self.share()} shards:\n{log[-600:]}")

    def _send(self, **request: object) -> None:
        if self.language != "command":
            assert self.process.stdin is not None
            self.process.stdin.write(json.dumps(request).encode() + b"\n")
            self.process.stdin.flush()


def _command(options: Options) -> list[str]:
    flags = [f"--shards={options.count}", f"--ttl={options.ttl_ms}ms"]
    work = [str(WORK), str(options.linger_ms / 1_000), str(options.fail_slot)]
    return [TENURE_BIN, "run", *flags, POOL, "--", *work]


class Fleet:
    """New workers take the languages in turn."""

    def __init__(
        self,
        stack: contextlib.ExitStack,
        cluster: Tenure,
        languages: Sequence[str],
        options: Options,
    ) -> None:
        self.cluster, self.options = cluster, options
        #: The workers that should have a share.
        self.serving: list[Replica] = []
        self._stack, self._languages = stack, itertools.cycle(languages)
        self._all: list[Replica] = []

    def start(self, endpoints: str = "", options: Options | None = None) -> Replica:
        language = next(self._languages)
        name = f"{language}{len(self._all) + 1}"
        endpoints = endpoints or self.cluster.endpoints
        replica = Replica(self._stack, name, language, endpoints, options or self.options)
        self._all.append(replica)
        self.serving.append(replica)
        return replica

    def stop(self, replica: Replica) -> None:
        self.serving.remove(replica)
        replica.stop()

    def kill(self, replica: Replica) -> None:
        self.serving.remove(replica)
        replica.kill()

    def terms(self) -> list[Term]:
        for replica in self._all:
            replica.read()
        return [term for replica in self._all for term in replica.terms]

    def waiters(self) -> Counter[str]:
        """By the name of each worker, without its suffix."""
        pool = self.cluster.leader().ask(f"/v1/queue?name={POOL}&limit=1000").get("pool") or {}
        return Counter(
            it["holder"].split(":")[0] for it in pool.get("waiters", []) if it["connected"]
        )

    def await_waiter(self, replica: Replica) -> None:
        until(f"{replica.name} to wait", lambda: self.waiters()[replica.name])

    def is_even(self) -> bool:
        """Whether the work of every shard runs, and the shares differ by at most one."""
        self.terms()
        shares = [replica.share() for replica in self.serving]
        return sum(shares) == self.options.count and max(shares) - min(shares) <= 1

    def settle(self, seconds: float = 2.5) -> None:
        """Waits until the shares are even, and no work has started or stopped for some polls."""

        def is_settled() -> bool:
            times = [at for term in self.terms() for at in (term.start, term.end) if at < math.inf]
            return self.is_even() and time.time() - max(times) >= seconds

        until("even shares", is_settled, seconds=120, pause_min=0.2)
