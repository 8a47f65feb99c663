"""The workers. Each is a process with one client, which locks and unlocks without a pause.

A worker runs as `PROGRAM SYSTEM ADDRESSES NAME SLOTS`, where SLOTS is 0 for a lock. Tenure's clients
take their endpoints from the environment instead. For each line of input, a worker runs cycles for
that many seconds. Then it prints one line of JSON, with a pair for each cycle: the seconds from the
start of the round to the end of the cycle, and the fencing token, or 0 if there is none. It exits
at any error. It also reads these variables:

THREADS    That many threads or tasks share the client. Each has its own lock and line of output.
SESSIONS   Rust spreads its tasks over that many clients.
BUSY       Unless it is empty, one more Python thread computes during each round.
HOLD       Go, Node.js and Python sleep for that many milliseconds inside each lock.
PAUSE      Python's threads sleep for that many milliseconds after each lock.
ROLE       Unless it is empty, the worker takes no lock. A `leader` campaigns for NAME as the guide
           shows, and prints a line when it leads. Go's `shards` prints one for each of SLOTS shards.
CHECKOUT   Node.js loads Tenure's client from there.

Each worker uses the guide's call, or its library's waiting call, and the default ttl.
The libraries for Redis that have no default ttl get Tenure's 15 s.

For `waitaof`, a worker sends each write in one pipeline with WAIT and WAITAOF. Without WAIT, a
replica can respond before its sync, and a lone client waits up to a second for the next report.
"""

import contextlib
import json
import os
import select
import subprocess
import sys
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import NamedTuple

from rig import ROOT, WAIT_SECONDS_MAX, run
from system.etcd.clusters import install_etcd

from .servers import Servers
from .valkey import install_valkey

HERE = Path(__file__).resolve().parent
BUILT = ROOT / "target/locks"
PYTHON = (sys.executable, f"{HERE}/python/worker.py")


@dataclass(frozen=True)
class Language:
    #: The other systems, and the label of each one's row.
    peers: Mapping[str, str]
    #: `{system}` stands for the system's name, and `{checkout}` for the field below.
    program: Sequence[str]
    #: The command of ./tools that builds the program.
    build: str | None = None
    #: Whether the clients are the worker's child processes.
    spawns: bool = False
    has_pools: bool = True
    has_threads: bool = False
    has_gil: bool = False
    uses_tls: bool = False
    #: The cycles that a worker needs until its code is compiled.
    warm_up: int = 0
    #: The source of Tenure's client.
    checkout: Path = ROOT
    #: A program that takes the same locks through Python's `Service`. It gets a row of its own.
    service: Sequence[str] = ()

    def prepare(self, *, builds: bool = True) -> None:
        if "etcd" in self.peers:
            install_etcd()
        if "valkey" in self.peers:
            install_valkey()
        if self.build and builds:
            run(HERE / "tools", self.build, self.checkout)


LANGUAGES = {
    "go": Language(
        {
            "etcd": "concurrency.Mutex",
            "valkey": "redsync",
            "redlock": "redsync, Redlock",
            "waitaof": "go-redis, WAITAOF",
        },
        ("{checkout}/target/locks/go-{system}",),
        build="go",
        has_threads=True,
    ),
    "sync": Language(
        {"valkey": "redis-py"},
        (*PYTHON, "sync"),
        has_threads=True,
        has_gil=True,
        service=(*PYTHON, "service"),
    ),
    "asyncio": Language(
        {"valkey": "redis.asyncio"}, (*PYTHON, "asyncio"), service=(*PYTHON, "async-service")
    ),
    "node": Language(
        {"etcd": "etcd3", "valkey": "redis-semaphore"},
        ("node", f"{HERE}/node/worker.mjs"),
        build="node",
    ),
    "rust": Language(
        {"valkey": "rslock", "redlock": "rslock, Redlock", "waitaof": "redis-rs, WAITAOF"},
        (f"{BUILT}/rust/release/lock-worker",),
        build="rust",
        has_threads=True,
    ),
    "command": Language({"etcd": "etcdctl lock"}, (*PYTHON, "command"), spawns=True),
    "java": Language(
        {"valkey": "Redisson"},
        ("java", f"@{BUILT}/java-arguments"),
        build="java",
        has_pools=False,
        has_threads=True,
        uses_tls=True,
        warm_up=60_000,
    ),
}


@dataclass(frozen=True)
class Case:
    #: The name that each client locks.
    names: Sequence[str]
    slots: int = 0
    threads: int = 1
    sessions: int = 1
    is_busy: bool = False
    hold_ms: int = 0
    pause_ms: int = 0
    role: str = ""

    def fits(self, language: Language) -> bool:
        if self.slots:
            return language.has_pools
        if self.is_busy:
            return language.has_gil
        return self.threads == 1 or language.has_threads


class Cycle(NamedTuple):
    end: float
    token: int


class Worker:
    def __init__(
        self,
        stack: contextlib.ExitStack,
        language: Language,
        servers: Servers,
        name: str,
        case: Case,
    ) -> None:
        checkout = language.checkout
        command = [
            word.format(system=servers.system, checkout=checkout) for word in language.program
        ]
        command += [servers.system, ",".join(servers.addresses), name, str(case.slots)]
        variables = {
            **os.environ,
            **servers.variables,
            "THREADS": str(case.threads),
            "SESSIONS": str(case.sessions),
            "BUSY": "1" if case.is_busy else "",
            "HOLD": str(case.hold_ms),
            "PAUSE": str(case.pause_ms),
            "ROLE": case.role,
            "CHECKOUT": str(checkout),
            "PYTHONPATH": f"{checkout}/clients/python",
        }
        self._threads = case.threads
        self.process = stack.enter_context(
            subprocess.Popen(
                command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True, env=variables
            )
        )
        stack.callback(self.process.kill)

    def start_round(self, seconds: float) -> None:
        print(seconds, file=self.process.stdin, flush=True)

    def read_line(self) -> None:
        assert self.process.stdout is not None
        assert self.process.stdout.readline(), f"{self.process.args!r} exited"

    def finish_round(self, seconds: float) -> list[list[Cycle]]:
        """Returns the cycles of each thread."""
        output = self.process.stdout
        assert output is not None
        ready, _, _ = select.select([output], [], [], seconds + WAIT_SECONDS_MAX)
        assert ready, f"{self.process.args!r} did not finish its round"
        lines = [output.readline() for _ in range(self._threads)]
        assert all(lines), f"{self.process.args!r} exited with {self.process.wait()}"
        return [[Cycle(*pair) for pair in json.loads(line)] for line in lines]
