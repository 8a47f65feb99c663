"""A full member admits only a few short sessions. A client must leave them to the holders."""

import asyncio
import contextlib
import time

import pytest
from rig import eventually
from rig.overlap import overlap

from .case import start_case
from .client import success
from .drivers import DRIVERS, Driver
from .servers import Server
from .test_members import CONNECTIONS_MAX, fill

CASES = [driver.case() for driver in DRIVERS if driver.language in ("java", "python", "rust")]

#: A client that reconnects at once makes about 11 connections in this time.
SECONDS = 8


@overlap()
@pytest.mark.parametrize("driver", CASES)
@pytest.mark.parametrize("endpoints", [1, pytest.param(2, marks=pytest.mark.slow)])
async def test_waiter_rests_between_short_sessions(
    driver: Driver, starting_few: asyncio.Semaphore, endpoints: int
) -> None:
    async with start_case(driver, starting_few) as case:
        limit = {"TENURE_LIMITS_CONNECTIONS": str(CONNECTIONS_MAX)}
        server = Server(await case.new_cluster(variables=limit))
        release = await server.occupy("job")
        relays = [case.new_relay() for _ in range(endpoints)]
        for relay in relays:
            await relay.route(server.address)

        async def count_connections() -> int:
            await fill(watches, server)  # A connection that has ended must not stay free.
            return sum(len(relay.connections) for relay in relays)

        async def is_resting() -> bool:
            return await count_connections() >= endpoints + 2

        async with contextlib.AsyncExitStack() as watches:
            await fill(watches, server)
            client = await case.new_client(*(relay.address for relay in relays), DRIVER_OPEN="1")
            waiter = client.ask("acquire")
            await eventually(is_resting, 60, pause_min=0.2)
            began, before = time.monotonic(), await count_connections()
            await asyncio.sleep(SECONDS)
            reconnects = await count_connections() - before
            # Each rest lasts at least 2 s.
            assert reconnects <= (time.monotonic() - began) / 2 + 2
        assert sum("limits.connections" in line for line in client.logged) == 1
        await server.ask("release", **release)
        success(await asyncio.wait_for(waiter, 30))
