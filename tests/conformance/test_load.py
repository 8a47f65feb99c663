"""Tests the clients under load, with TLS, on a quarter of a core. Each test prints its figures.

A client holds one more lease throughout, and must not lose it.
"""

import asyncio
import contextlib
import dataclasses
import re
import time
from collections import Counter
from collections.abc import AsyncIterator
from datetime import UTC, datetime, timedelta
from pathlib import Path
from typing import Any

import pytest
from rig import ROOT, eventually, run
from rig.builds import JAVA
from rig.cpu import cpu_limit
from rig.overlap import Loop

from .case import Case, start_case
from .client import Client, Request, success
from .drivers import DRIVERS, JAVA_VIRTUAL, Driver, needs_preload
from .servers import Server

CLIENTS = [*DRIVERS, JAVA_VIRTUAL]
#: The clients' default.
TTL_MS = 15_000
#: The held lease must be extended several times during a burst.
HELD_TTL_MS = 6_000
LOCKS = 1_000
COLD_LOCKS = {"java": 1_000, "java-virtual": 10_000}
WORKERS = 512
ROUNDS = 10
HANDSHAKES_PER_CYCLE_MAX = 0.1
#: A load has collapsed if no worker or job finishes for this long.
STALL_SECONDS = 120
TIME_LIMIT_SECONDS = 1_200
GO_DRIVER = ROOT / "target/go/bin/driver-without-race"


def build_go_driver() -> None:
    """The usual driver has the race detector, which multiplies the CPU time of a handshake."""
    go = Path(run(ROOT / "clients/go/run", "toolchain").strip()) / "go"
    flags = ("-trimpath", "-buildvcs=false", f"-o={GO_DRIVER}")
    run(go, "build", *flags, "./internal/driver", cwd=ROOT / "clients/go")


def case_of(driver: Driver) -> Any:
    if driver.name != "go":
        return driver.case()
    marks = [needs_preload, pytest.mark.prepare(call=build_go_driver)]
    return pytest.param(dataclasses.replace(driver, command=[str(GO_DRIVER)]), marks=marks)


pytestmark = [
    pytest.mark.exclusive,
    # There, the kernel counts only this test's connections.
    pytest.mark.namespaces,
]
each_driver = pytest.mark.parametrize("driver", [case_of(driver) for driver in CLIENTS])


def accepted_connections() -> int:
    lines = Path("/proc/net/snmp").read_text().splitlines()
    names, values = (line.split() for line in lines if line.startswith("Tcp:"))
    return int(values[names.index("PassiveOpens")])


def events(call: Request, kind: str) -> list[str]:
    return [event[kind] for event in call.events if kind in event]


async def start_pair(case: Case, **variables: str) -> tuple[Server, Client]:
    server = Server(await case.new_cluster(secure=True))
    client = await case.new_client(
        server.endpoint,
        TENURE_CA=str(server.tenure.ca),
        TENURE_TOKEN_FILE=str(server.tenure.token_file),
        LD_PRELOAD="",  # The faulty clocks cost CPU time.
        **variables,
    )
    return server, client


@contextlib.asynccontextmanager
async def start_holder(
    driver: Driver, ttl_ms: int = HELD_TTL_MS
) -> AsyncIterator[tuple[Server, Client]]:
    async with start_case(driver, TIME_LIMIT_SECONDS) as case:
        server, client = await start_pair(case)
        guard = await client.take("acquire", name="held", ttl_ms=ttl_ms)
        yield server, client
        assert await client.is_held(guard), f"the held lease is lost: {client.logged[:5]}"
        assert (await server.held("held")).get("token") == guard.token


async def await_events(call: Request, count: int) -> None:
    """Waits for that many events, or until they have stopped coming."""
    with contextlib.suppress(TimeoutError):
        while (seen := len(call.events)) < count and not call.response.done():
            await eventually(lambda: len(call.events) > seen or call.response.done(), STALL_SECONDS)


async def run_cycles(client: Client, workers: int, rounds: int, figures: list[str]) -> float:
    """Every worker must finish. Returns the handshakes for each cycle."""
    connections = accepted_connections()
    began = time.monotonic()
    with cpu_limit(client.pid):
        call = client.request("cycles", name="lock", count=workers, rounds=rounds, ttl_ms=TTL_MS)
        await await_events(call, workers)
    handshakes = (accepted_connections() - connections) / (workers * rounds)
    finished = len(events(call, "finished"))
    failures = events(call, "failed")
    figures.append(
        f"{workers} workers x {rounds} cycles: {finished} finished and {len(failures)} failed "
        f"in {time.monotonic() - began:.1f} s, with {handshakes:.3f} handshakes for each cycle"
    )
    assert finished == workers, failures[:3]
    success(await call.response)
    return handshakes


async def count_successes(server: Server) -> int:
    count = 0
    cursor = ""
    while True:
        page = await server.ask(f"jobs?limit=1000&attempts=1{cursor}")
        count += sum(bool(job.get("last_success")) for job in page["jobs"])
        if not page.get("next"):
            return count
        cursor = f"&after={page['next']}"


@each_driver
def test_burst_of_locks(driver: Driver, loop: Loop, figures: list[str]) -> None:
    async def test() -> None:
        async with start_holder(driver) as (_, client):
            await run_cycles(client, LOCKS, 1, figures)

    loop.run(test())


@pytest.mark.parametrize("driver", [it.case() for it in CLIENTS if it.name in COLD_LOCKS])
def test_burst_in_a_cold_jvm(driver: Driver, loop: Loop, figures: list[str]) -> None:
    """The JVM has its defaults, and the burst does not wait for the first connection."""
    java, *arguments = JAVA.plain_command
    # The JVM may count its processors before the limit is in place.
    command = [java, "-XX:ActiveProcessorCount=1", *arguments]
    cold = dataclasses.replace(driver, command=command, cores=0.25)
    threads = "virtual" if driver is JAVA_VIRTUAL else "platform"

    async def test() -> None:
        async with start_case(cold, TIME_LIMIT_SECONDS) as case:
            _, client = await start_pair(case, DRIVER_OPEN="1", DRIVER_THREADS=threads)
            guard, _ = await asyncio.gather(
                client.take("acquire", name="held", ttl_ms=HELD_TTL_MS),
                run_cycles(client, COLD_LOCKS[driver.name], 1, figures),
            )
            assert await client.is_held(guard), f"the held lease is lost: {client.logged[:5]}"

    loop.run(test())


@each_driver
def test_steady_workers_reuse_connections(driver: Driver, loop: Loop, figures: list[str]) -> None:
    async def test() -> None:
        async with start_holder(driver) as (_, client):
            await run_cycles(client, WORKERS, 2, figures)  # This fills the pool.
            assert await run_cycles(client, WORKERS, ROUNDS, figures) <= HANDSHAKES_PER_CYCLE_MAX

    loop.run(test())


@pytest.mark.parametrize("driver", [case_of(driver) for driver in DRIVERS])
def test_schedules_due_at_once(driver: Driver, loop: Loop, figures: list[str]) -> None:
    count = 3_000 if driver.name == "node" else 10_000

    async def test() -> None:
        # This load lasts long enough for several extends of the default ttl.
        async with start_holder(driver, TTL_MS) as (server, client):
            # A schedule that starts after its time waits for the next day. Threads start slowly.
            notice = timedelta(seconds=150 if driver.name == "python-sync" else 15)
            due = (datetime.now(UTC) + notice).replace(second=0, microsecond=0)
            due += timedelta(minutes=1)
            cron = f"{due.minute} {due.hour} * * *"
            call = client.request("schedules", name="job", count=count, cron=cron, ttl_ms=TTL_MS)
            await asyncio.sleep(due.timestamp() - 1 - time.time())
            with cpu_limit(client.pid):
                await await_events(call, count)
            started = len(events(call, "started"))
            seconds = time.time() - due.timestamp()
            figures.append(f"{started} of {count} jobs started within {seconds:.1f} s")

            async def are_reported() -> bool:
                return await count_successes(server) == started

            with contextlib.suppress(TimeoutError):
                await eventually(are_reported, pause_min=3)
            successes = await count_successes(server)
            figures.append(f"{successes} succeeded, with {len(client.logged)} lines of log")
            kinds = Counter(re.sub(r"\d+", "N", line) for line in client.logged)
            figures.extend(f"{times} x {line}" for line, times in kinds.most_common(3))
            assert started == successes == count, (events(call, "failed")[:3], client.logged[:5])
            assert not [line for line in kinds if "lost" in line or "failed" in line]

    loop.run(test())
