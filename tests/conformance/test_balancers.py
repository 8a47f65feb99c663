"""Tests holders whose only endpoint is a balancer that keeps choosing a dead member.

A Kubernetes Service does that until the dead pod is marked as not ready.
"""
# promise:one-believer

import asyncio
import contextlib
import time
from collections.abc import Iterator

import pytest
from rig import Relay, Tenure
from rig.kube_proxy import KubeProxy
from rig.overlap import overlap

from .case import Case, start_case
from .client import Client
from .drivers import DRIVERS, Driver
from .servers import Server

pytestmark = pytest.mark.parametrize("driver", [driver.case() for driver in DRIVERS])

TTL_MS = 15_000
#: A client that waits 2 s for each dial has no time for one more.
DEAD_DIALS = 5
OPEN_DIALS_MAX = 4
#: The relay may see a dial begin before it sees that the previous dial has ended.
LAG_SECONDS = 0.4
HOLDERS = 30
#: That makes about 125 failovers. One in 27 meets the dead member three times in a row.
DEATHS_EACH = 2


@pytest.fixture(scope="module")
def members() -> Iterator[dict[str, Server]]:
    """By the scheme of their URL."""
    with contextlib.ExitStack() as stack:
        yield {"http": Server(Tenure(stack)), "https": Server(Tenure(stack, secure=True))}


async def new_client(case: Case, tenure: Tenure, address: str) -> Client:
    variables = {"DRIVER_OPEN": "1"}
    if tenure.is_secure:
        address = f"https://{address}"
        variables |= {"TENURE_CA": str(tenure.ca), "TENURE_TOKEN_FILE": str(tenure.token_file)}
    client = await case.new_client(address, **variables)
    # On a busy machine, a JVM's first TLS handshake can outlast the timeout of a claim.
    await client.release(await client.take("acquire", name=f"connects/{client.pid}"))
    return client


async def connect(case: Case, server: Server) -> tuple[Client, Relay]:
    relay = case.new_relay()
    await relay.route(server.address)
    return await new_client(case, server.tenure, relay.address), relay


@overlap()
@pytest.mark.parametrize("scheme", ["https", pytest.param("http", marks=pytest.mark.slow)])
async def test_holder_outlasts_several_dead_dials(
    driver: Driver, members: dict[str, Server], scheme: str
) -> None:
    name = f"{driver.name}/outlasts"
    server = members[scheme]
    async with start_case(driver) as case:
        client, relay = await connect(case, server)
        guard = await client.take(name=name, ttl_ms=TTL_MS)
        relay.stall()
        relay.swallow(DEAD_DIALS)
        await server.await_age(name, TTL_MS + 1_000)
        assert await client.is_held(guard)
        assert len(relay.swallowed) == DEAD_DIALS


@overlap()
async def test_at_most_four_dials_are_open(driver: Driver, members: dict[str, Server]) -> None:
    """With TLS, no client can send a request on a swallowed connection, so each is a dial."""
    async with start_case(driver) as case:
        client, relay = await connect(case, members["https"])
        names = [f"{driver.name}/limit/{number}" for number in range(2 * OPEN_DIALS_MAX)]
        guards = [await client.take(name=name, ttl_ms=TTL_MS) for name in names]
        relay.stall()
        relay.swallow()
        await client.lost(guards[0])
        now = time.monotonic()
        spans = [(it.opened_at, min(it.closed_at, now) - LAG_SECONDS) for it in relay.swallowed]
        open_dials = [sum(start <= at < end for start, end in spans) for at, _ in spans]
        assert 1 < max(open_dials) <= OPEN_DIALS_MAX, relay.swallowed


@pytest.mark.exclusive
@pytest.mark.namespaces
@overlap(2)
async def test_service_with_a_dead_member_costs_no_lease(driver: Driver) -> None:
    """All holders begin at one follower. The machines then die in turn, that one first."""
    async with start_case(driver, seconds=600) as case:
        tenure = await case.new_cluster(3, secure=True)
        first = await asyncio.to_thread(tenure.follower)
        members = [first, *(member for member in tenure.members if member is not first)]
        service = KubeProxy(case.stack.enter_context(contextlib.ExitStack()))
        service.route([first.address])
        clients = [await new_client(case, tenure, service.address) for _ in range(HOLDERS)]
        guards = [await it.take(name=f"job/{n}", ttl_ms=TTL_MS) for n, it in enumerate(clients)]
        service.route([member.address for member in members])
        for member in members * DEATHS_EACH:
            with service.black_out(member.address):
                member.kill()
                await asyncio.sleep(TTL_MS / 1_000)
            await asyncio.to_thread(member.restart)
        pairs = zip(clients, guards, strict=True)
        logs = ["\n".join(it.logged[-3:]) for it, guard in pairs if not await it.is_held(guard)]
        assert not logs, "\n\n".join([f"{len(logs)} of {HOLDERS} holders have lost a lease", *logs])
