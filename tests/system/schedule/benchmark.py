"""Measures scheduled jobs beside their peers. No stage runs this file.

    tests/pytest tests/system/schedule/benchmark.py -s -k 'cpu and service and raft'

Each cluster has three members with TLS, and without `--dev`. A client is a conformance driver with
the operation `schedules`. The CPU times are the medians of three minutes, or of SCHEDULE_RUNS.
Set TENURE_BIN to an optimized build. A debug build needs fewer SCHEDULE_JOBS.
"""

import asyncio
import contextlib
import dataclasses
import functools
import os
import sys
import time
from collections.abc import AsyncIterator, Awaitable, Callable
from datetime import UTC, datetime
from pathlib import Path
from statistics import median
from typing import Any

import psutil
import psycopg
import pytest
from conformance.client import Client, start_client
from conformance.drivers import DRIVERS, Driver
from conformance.servers import Api
from conformance.test_load import case_of
from rig import ROOT, Relay, Tenure, cpu_of, eventually, run
from rig.postgres import Postgres

RUNS = int(os.environ.get("SCHEDULE_RUNS", "3"))
JOBS = int(os.environ.get("SCHEDULE_JOBS", "2000"))
REQUESTS = 41
DELAY_MS_MAX = 20
#: Without the threads that a runtime starts for itself, or that call a blocking `schedule`.
THREADS_MAX = 8
EACH_MINUTE = "* * * * *"
#: This is not due for months.
RARELY = f"0 0 1 {(datetime.now(UTC).month + 5) % 12 + 1} *"

PEER = Path(__file__).with_name("peer")
PEER_VENV = ROOT / "target/venv-apscheduler"
SERVICE = Driver("service", [sys.executable, f"{ROOT}/clients/python/tests/driver_service.py"])

STORES = pytest.mark.parametrize("store", ["raft", "postgres"])
CLIENTS = [*DRIVERS, SERVICE]
EACH_CLIENT = pytest.mark.parametrize(
    "driver", [case_of(driver) for driver in CLIENTS], ids=[driver.name for driver in CLIENTS]
)
pytestmark = pytest.mark.prepare(
    call=functools.partial(run, ROOT / "tests/venv", PEER_VENV, PEER / "requirements.txt")
)


class Scheduler:
    """A driver's jobs. `servers` are the processes that serve it, without their children."""

    def __init__(self, servers: list[int]) -> None:
        self._servers = servers
        #: When each run has started, on `time.perf_counter()`.
        self._starts: list[float] = []
        self._has_started = asyncio.Event()

    async def start(
        self, stack: contextlib.AsyncExitStack, command: list[str], **variables: str
    ) -> Client:
        # The suite's faulty clocks cost CPU time.
        started = start_client(command, [], self._note, LD_PRELOAD="", **variables)
        self.client = await stack.enter_async_context(started)
        return self.client

    def count_runs(self) -> int:
        return len(self._starts)

    async def delay_ms(self, request_run: Callable[[], Awaitable[object]]) -> float:
        """From the request until the work's start."""
        self._has_started.clear()
        began = time.perf_counter()
        await request_run()
        await asyncio.wait_for(self._has_started.wait(), 60)
        await asyncio.sleep(0.1)  # The run ends.
        return (self._starts[-1] - began) * 1_000

    async def cpu_ms(self, second: int) -> tuple[float, float]:
        """The client's and the servers' time for a run, when all jobs are due at this second."""
        await asyncio.sleep((second - 0.3 - time.time()) % 60)
        goal, before = self.count_runs() + JOBS, self._cpu()
        await eventually(lambda: self.count_runs() >= goal, 58, pause_min=0.1)
        await asyncio.sleep(0.5)  # The last runs end.
        assert self.count_runs() == goal and not self.client.logged, self.client.logged[:3]
        client, servers = (now - then for now, then in zip(self._cpu(), before, strict=True))
        return client / JOBS * 1_000, servers / JOBS * 1_000

    def _cpu(self) -> tuple[float, float]:
        children = [one.pid for pid in self._servers for one in psutil.Process(pid).children()]
        return cpu_of(self.client.pid), sum(map(cpu_of, self._servers + children))

    def _note(self, line: str) -> None:
        if '"started"' in line:
            self._starts.append(time.perf_counter())
            self._has_started.set()


@dataclasses.dataclass(frozen=True)
class Bench:
    """A cluster, and what its clients share."""

    stack: contextlib.AsyncExitStack
    cluster: Tenure
    api: Api
    driver: Driver
    #: The peers' own database.
    postgres: Postgres

    async def tenure(self, count: int, cron: str, endpoints: str = "") -> Scheduler:
        """Returns when the jobs are registered."""
        cluster = self.cluster
        database = [cluster.database.pid] if cluster.database else []
        scheduler = Scheduler([member.pid for member in cluster.members] + database)
        client = await scheduler.start(
            self.stack,
            self.driver.command,
            TENURE_ENDPOINTS=endpoints or cluster.endpoints,
            TENURE_CA=str(cluster.ca),
            TENURE_TOKEN_FILE=str(cluster.token_file),
        )
        client.request("schedules", name="job", count=count, cron=cron, ttl_ms=15_000)

        async def are_registered() -> bool:
            found, cursor = 0, ""
            while (page := await self.api.ask(f"jobs/records?limit=1000{cursor}")).get("next"):
                found, cursor = found + len(page["jobs"]), f"&after={page['next']}"
            return found + len(page["jobs"]) == count

        await eventually(are_registered, 300, pause_min=0.5)
        return scheduler

    async def peer(self, count: int, cron: str) -> Scheduler:
        scheduler = Scheduler([self.postgres.pid])
        command = [f"{PEER_VENV}/bin/python", f"{PEER}/driver.py"]
        client = await scheduler.start(self.stack, command, PEER_DATABASE=self.postgres.url)
        call = client.request("schedules", count=count, cron=cron)
        await eventually(lambda: any("ready" in event for event in call.events), 300)
        return scheduler


Test = Callable[[Bench], Awaitable[Any]]


def measure(stack: contextlib.ExitStack, driver: Driver, store: str, test: Test) -> Any:
    cluster = Tenure(stack, 3, on_postgres=store == "postgres", secure=True)

    @contextlib.asynccontextmanager
    async def bench() -> AsyncIterator[Bench]:
        async with contextlib.AsyncExitStack() as clients:
            api = Api(cluster.members[0].url, cluster)
            await api.keep_connections()
            clients.push_async_callback(api.close)
            yield Bench(clients, cluster, api, driver, Postgres(stack))

    async def main() -> Any:
        async with bench() as started:
            return await test(started)

    return asyncio.run(main())


@STORES
@EACH_CLIENT
@pytest.mark.parametrize("count", [1, 300, JOBS])
def test_delay(stack: contextlib.ExitStack, driver: Driver, store: str, count: int) -> None:
    """From `run_job` until the work's start."""

    async def test(bench: Bench) -> list[float]:
        ours, peer = await bench.tenure(count, RARELY), await bench.peer(count, RARELY)
        database = await psycopg.AsyncConnection.connect(bench.postgres.url, autocommit=True)
        await bench.stack.enter_async_context(database)
        insert = "INSERT INTO requests (is_taken) VALUES (false); NOTIFY requests"
        delays = []
        for number in range(REQUESTS):
            job = {"name": f"job/{number * 47 % count}"}
            # The key of a request has whole seconds.
            await asyncio.sleep(1 if count == 1 else 0)
            request = functools.partial(bench.api.ask, "jobs/run", **job)
            notify = functools.partial(database.execute, insert)
            delays.append((await ours.delay_ms(request), await peer.delay_ms(notify)))
        return [median(column) for column in zip(*delays, strict=True)]

    ours, peer = measure(stack, driver, store, test)
    print(f"\n{driver.name} on {store}, {count} jobs: a requested run starts after", end=" ")
    print(f"{ours:.1f} ms; with a row and NOTIFY, {peer:.1f} ms")
    assert ours <= DELAY_MS_MAX


@STORES
@pytest.mark.parametrize("driver", [driver.case() for driver in DRIVERS])
@pytest.mark.parametrize("count", [200, JOBS])
def test_start_and_finish(
    stack: contextlib.ExitStack, driver: Driver, store: str, count: int
) -> None:
    """One `once_for` of each of `count` jobs. The floor is a lock, which also takes two entries."""

    async def test(bench: Bench) -> list[float]:
        client = (await bench.tenure(1, RARELY)).client

        async def cycle_ms(op: str, **fields: str) -> float:
            began = time.perf_counter()
            await client.release(await client.take(op, ttl_ms=15_000, **fields))
            return (time.perf_counter() - began) * 1_000

        cycles = [
            (
                await cycle_ms("occurrence", name=f"once/{n}", key="1"),
                await cycle_ms("claim", name="a"),
            )
            for n in range(count)
        ]
        return [median(column) for column in zip(*cycles[-100:], strict=True)]

    job, lock = measure(stack, driver, store, test)
    print(f"\n{driver.name} on {store}, {count} jobs: a run takes {job:.2f} ms, a lock {lock:.2f}")


@STORES
@EACH_CLIENT
def test_cpu(stack: contextlib.ExitStack, driver: Driver, store: str) -> None:
    """For one run, when 2,000 are due at once."""

    async def test(bench: Bench) -> list[float]:
        peer, ours = await bench.peer(JOBS, EACH_MINUTE), await bench.tenure(JOBS, EACH_MINUTE)
        # Some jobs may have been due during the start.
        await asyncio.sleep((50 - time.time()) % 60)
        rounds = [
            (*await ours.cpu_ms(second=0), *await peer.cpu_ms(second=30)) for _ in range(RUNS)
        ]
        return [median(column) for column in zip(*rounds, strict=True)]

    client, servers, peer, database = measure(stack, driver, store, test)
    print(f"\n{driver.name} on {store}: a run takes {client + servers:.2f} ms of CPU time", end=" ")
    print(f"({client:.2f} in the client, and {servers:.2f} in the servers);", end=" ")
    print(f"with APScheduler, {peer + database:.2f} ms ({peer:.2f} and {database:.2f})")
    assert client + servers < peer + database


@EACH_CLIENT
def test_threads(stack: contextlib.ExitStack, driver: Driver) -> None:
    """For 2,000 idle jobs."""

    async def test(bench: Bench) -> list[int]:
        schedulers = [await bench.tenure(1, RARELY), await bench.tenure(JOBS, RARELY)]
        schedulers.append(await bench.peer(JOBS, RARELY))
        return [psutil.Process(one.client.pid).num_threads() for one in schedulers]

    for_one, ours, peer = measure(stack, driver, "raft", test)
    print(f"\n{driver.name}: {ours} threads for {JOBS} jobs, and {for_one} for one;", end=" ")
    print(f"with APScheduler, {peer}")
    callers = JOBS - 1 if driver.name == "python-sync" else 0
    assert ours - for_one - callers <= THREADS_MAX


@STORES
@EACH_CLIENT
def test_handshakes(stack: contextlib.ExitStack, driver: Driver, store: str) -> None:
    """120 jobs on three replicas, from their start until each job has run."""

    async def test(bench: Bench) -> int:
        relays = [Relay() for _ in bench.cluster.members]
        replicas = []
        for relay, member in zip(relays, bench.cluster.members, strict=True):
            bench.stack.push_async_callback(relay.close)
            await relay.route(member.address)
            replicas.append(await bench.tenure(120, EACH_MINUTE, f"https://{relay.address}"))
        goal = sum(replica.count_runs() for replica in replicas) + 120
        await eventually(lambda: sum(one.count_runs() for one in replicas) >= goal, 90)
        await asyncio.sleep(1)  # The last runs end.
        return sum(len(relay.connections) for relay in relays)

    handshakes = measure(stack, driver, store, test)
    print(f"\n{driver.name} on {store}: {handshakes} TLS handshakes")
    assert handshakes == 3
