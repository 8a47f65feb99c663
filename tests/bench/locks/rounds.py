"""Runs the workers of one case against one system, and measures each round."""

import contextlib
import itertools
import math
from dataclasses import dataclass

import psutil
from rig import cpu_of

from .servers import Servers
from .workers import Case, Cycle, Language, Worker

CASES = {
    "one": Case(["lock"]),
    "shared": Case(["lock"] * 8),
    "own": Case([f"lock-{n}" for n in range(8)]),
    "pool": Case(["pool"], slots=3),
    "threads": Case(["lock"], threads=32),
    "busy": Case(["lock"], threads=8, is_busy=True),
}


@dataclass(frozen=True)
class Round:
    """The totals of one round. All times are in seconds."""

    #: The cycles of each thread of each worker.
    cycles: list[list[Cycle]]
    entries: int
    client_cpu: float
    server_cpu: float

    def count(self) -> int:
        return sum(map(len, self.cycles))

    def rate(self) -> float:
        """Cycles a second while all workers ran. Later, the last ones may sleep between polls."""
        first_stop = min(cycles[-1].end for cycles in self.cycles)
        return sum(cycle.end <= first_stop for cycle in itertools.chain(*self.cycles)) / first_stop

    def mean_latency(self) -> float:
        return sum(cycles[-1].end for cycles in self.cycles) / self.count()

    def latency(self, quantile: float) -> float:
        """The duration of a whole cycle, including the wait for the lock."""
        durations: list[float] = []
        for cycles in self.cycles:
            ends = [0, *(cycle.end for cycle in cycles)]
            durations += (end - start for start, end in itertools.pairwise(ends))
        return sorted(durations)[math.ceil(quantile * len(durations)) - 1]


class Load:
    """The workers stay connected between rounds. The first round includes their start."""

    def __init__(
        self, stack: contextlib.ExitStack, language: Language, servers: Servers, case: Case
    ) -> None:
        self._servers = servers
        self._workers = [Worker(stack, language, servers, name, case) for name in case.names]
        self._cpu_of_worker = cpu_of_children if language.spawns else cpu_of

    def run_round(self, seconds: float) -> Round:
        entries = self._servers.count_entries()
        client_cpu = self._client_cpu()
        server_cpu = self._server_cpu()
        for worker in self._workers:
            worker.start_round(seconds)
        return Round(
            cycles=[each for worker in self._workers for each in worker.finish_round(seconds)],
            server_cpu=self._server_cpu() - server_cpu,
            client_cpu=self._client_cpu() - client_cpu,
            entries=self._servers.count_entries() - entries,
        )

    def first_cycle_cpu(self) -> float:
        """The clients' CPU time from their start until the end of their first cycle."""
        self.run_round(1e-9)
        return self._client_cpu()

    def _client_cpu(self) -> float:
        return sum(self._cpu_of_worker(worker.process.pid) for worker in self._workers)

    def _server_cpu(self) -> float:
        return sum(cpu_of(process.pid) for process in self._servers.processes)


def cpu_of_children(pid: int) -> float:
    times = psutil.Process(pid).cpu_times()
    return times.children_user + times.children_system
