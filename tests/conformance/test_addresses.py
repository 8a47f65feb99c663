"""Tests the clients with one name for several members, when the member in use fails.

Each address of the name is a relay. The name is the only endpoint, or it precedes three silent
ones, as in an access file that has outlasted its machines.
"""

import asyncio
import contextlib
import dataclasses
from collections.abc import Iterator

import pytest
from rig import Member, Relay, Tenure, eventually, new_folder, reserve_address
from rig.names import Names
from rig.overlap import overlap

from .case import paused, start_case
from .client import success
from .drivers import DRIVERS, Driver
from .servers import Api

pytestmark = [pytest.mark.root, pytest.mark.parametrize("driver", [it.case() for it in DRIVERS])]

#: Members with `--dev` accept no other name.
NAME = "localhost"
ADDRESSES = ["127.0.0.4", "127.0.0.5", "127.0.0.6"]
#: The fault, the number of silent endpoints, and the ttl. A ttl of 5 s needs a quiet machine.
CASES = [
    ("silent", 3, 15_000),
    ("leaderless", 0, 15_000),
    pytest.param("behind-a-balancer", 3, 15_000, marks=pytest.mark.slow),
    pytest.param("frozen-leader", 3, 15_000, marks=pytest.mark.slow),
    *(
        pytest.param(fault, retired, 5_000, marks=pytest.mark.exclusive)
        for fault in ("refusing", "silent", "leaderless", "draining")
        for retired in (0, 3)
    ),
]


class Site:
    def __init__(self, stack: contextlib.ExitStack) -> None:
        self.stack = stack
        tenure = Tenure(stack, 3)
        self.healthy = tenure.leader()
        self.draining = tenure.follower()
        tenure.operate("members", "drain", str(self.draining.number))
        # It has the cluster's id, but finds no member at the addresses of its peers.
        peers = [reserve_address(stack) for _ in range(3)]
        voters = ",".join(f"{number}={peer}" for number, peer in enumerate(peers, 1))
        flags = [flag for flag in tenure.members[0].flags if not flag.startswith("--peer-")]
        flags += [f"--peer-listen={peers[0]}", f"--peer-voters={voters}"]
        self.leaderless = Member(stack, new_folder(stack), flags).start()

    async def cause(self, fault: str, relay: Relay) -> None:
        match fault:
            case "refusing":
                await relay.close()
            case "silent":
                relay.silence()
            case "behind-a-balancer":
                relay.stall()
            case "leaderless":
                await relay.route(self.leaderless.address)


@pytest.fixture(scope="module")
def site() -> Iterator[Site]:
    with contextlib.ExitStack() as stack:
        yield Site(stack)


@overlap(10)
@pytest.mark.parametrize(("fault", "retired", "ttl_ms"), CASES)
async def test_name_outlasts_a_member(
    driver: Driver,
    site: Site,
    fault: str,
    retired: int,
    ttl_ms: int,
) -> None:
    held = f"{driver.name}/{fault}/{retired}/{ttl_ms}"
    awaited = f"{held}/awaited"
    addresses = ADDRESSES[:1] if fault == "behind-a-balancer" else ADDRESSES
    has_session = driver.name not in ("go", "node")
    names = Names(site.stack)
    names.publish({NAME: addresses})
    driver = dataclasses.replace(driver, command=[*names.launcher, *driver.command])
    async with start_case(driver) as case:
        healthy = site.healthy
        failing = site.draining if fault == "draining" else healthy
        if fault == "frozen-leader":
            tenure = await case.new_cluster(3)
            healthy = await asyncio.to_thread(tenure.follower)
            failing = await asyncio.to_thread(tenure.leader)
        api = Api(healthy.url)
        port = int(reserve_address(site.stack).rpartition(":")[2])
        first, *others = (case.new_relay(address, port) for address in addresses)
        await first.route(failing.address)
        dead = [case.new_relay() for _ in range(retired)]
        for relay in dead:
            await relay.route(healthy.address)
            relay.silence()
        client = await case.new_client(f"{NAME}:{port}", *(relay.address for relay in dead))
        release = await api.occupy(awaited)
        waiter = client.ask("acquire", name=awaited, ttl_ms=ttl_ms)
        await api.await_waiters(awaited, 1)
        guard = await client.take(name=held, ttl_ms=ttl_ms)
        for relay in others:
            await relay.route(healthy.address)
        await api.await_age(held, 1_000)  # The waiter's first probe must not find the fault.

        if fault == "frozen-leader":
            case.stack.enter_context(paused(failing.pid))
        await site.cause(fault, first)
        await api.await_age(held, (await api.held(held))["held_for_ms"] + ttl_ms)
        assert await client.is_held(guard)
        # Over HTTP, a draining member just serves.
        if has_session and fault == "draining":
            await eventually(lambda: any(relay.connections for relay in others), 30)
        await api.ask("release", **release)
        success(await asyncio.wait_for(waiter, 30))
