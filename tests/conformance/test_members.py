"""Tests the clients with members that are full, or that have no quorum yet."""
# promise:one-believer

import asyncio
import contextlib
import os
import shutil
import signal

import pytest
from rig import TENURE_BIN, Process, Tenure, eventually
from rig.overlap import overlap

from .capabilities.trial import started
from .case import Case, start_case
from .client import DIRECT_TTL_MS, Client, success
from .drivers import DRIVERS, EMPTY, Driver
from .servers import Api, Server

each_driver = pytest.mark.parametrize("driver", [driver.case() for driver in DRIVERS])

CONNECTIONS_MAX = 16
LIMIT = {"TENURE_LIMITS_CONNECTIONS": str(CONNECTIONS_MAX)}
TTL_MS = 12_000


async def fill(stack: contextlib.AsyncExitStack, server: Api) -> None:
    """Takes each free connection of the member with a watch."""
    for _ in range(CONNECTIONS_MAX + 1):
        async with contextlib.AsyncExitStack() as watch:
            response = await watch.enter_async_context(server.request("watch?name=other"))
            if not response.ok:
                assert response.status == 503, await response.text()
                return
            stack.push_async_exit(watch.pop_all())
    raise AssertionError("the member ignores its limit")


async def keep_full(stack: contextlib.AsyncExitStack, *servers: Api) -> None:
    """Lasts longer than a ttl. A connection that the client closes must not stay free."""
    for _ in range(TTL_MS // 1_000 + 1):
        for server in servers:
            await fill(stack, server)
        await asyncio.sleep(1)


@overlap()
@pytest.mark.parametrize(
    ("driver", "op"),
    [
        driver.case(op, marks=None if op == "lead" else [pytest.mark.slow])
        for op in ("lead", "acquire", "watch")
        for driver in DRIVERS
        if op not in driver.lacks
    ],
)
async def test_holder_outlasts_a_full_member(driver: Driver, op: str) -> None:
    """Each of these operations occupies a connection before the holder's first extend."""
    async with start_case(driver) as case:
        server = Server(await case.new_cluster(variables=LIMIT))
        await server.occupy("taken")
        client = await case.new_client(server.endpoint)
        if op == "lead":
            token = await started(client.request("lead", name="job", ttl_ms=TTL_MS))
        else:
            token = (await client.take(ttl_ms=TTL_MS)).token
            client.ask(op, name="taken", after=await server.revision())
        async with contextlib.AsyncExitStack() as watches:
            await keep_full(watches, server)
        assert (await server.held("job")).get("token") == token


class Failover:
    """A follower with room, and two full members. A client can take leases only at the first."""

    def __init__(self, tenure: Tenure) -> None:
        self._first = tenure.follower()
        others = [member for member in tenure.members if member is not self._first]
        self.endpoints = [member.address for member in (self._first, *others)]
        self.first = Api(self._first.url)
        self.survivors = [Api(member.url) for member in others]
        #: Closing it makes room at the survivors.
        self.watches = contextlib.AsyncExitStack()

    @classmethod
    async def prepare(cls, case: Case) -> Failover:
        failover = await asyncio.to_thread(cls, await case.new_cluster(3, variables=LIMIT))
        await case.stack.enter_async_context(failover.watches)
        for survivor in failover.survivors:
            await fill(failover.watches, survivor)
        return failover

    async def kill_first(self) -> None:
        """Returns after more than a ttl."""
        os.kill(self._first.pid, signal.SIGKILL)
        await keep_full(self.watches, *self.survivors)


@overlap()
@each_driver
async def test_holder_fails_over_to_full_members(driver: Driver) -> None:
    """The full members reject the client's waiter, which must not disturb its extends."""
    async with start_case(driver) as case:
        failover = await Failover.prepare(case)
        client = await case.new_client(*failover.endpoints)
        release = await failover.first.occupy("taken")
        waiter = client.ask("acquire", name="taken")
        await failover.first.await_waiters("taken", 1)
        guard = await client.take(name="lock", ttl_ms=TTL_MS)
        token = await started(client.request("lead", name="job", ttl_ms=TTL_MS))
        await failover.kill_first()
        assert await client.is_held(guard)
        await client.release(guard)
        await failover.watches.aclose()
        api = failover.survivors[0]
        assert (await api.held("job")).get("token") == token
        assert await api.why_ended("lock", guard.token) == "released"
        await api.ask("release", **release)
        success(await asyncio.wait_for(waiter, 30))


@overlap()
async def test_tenure_run_fails_over_to_full_members() -> None:
    async with start_case(EMPTY) as case:
        failover = await Failover.prepare(case)
        run = Process(case.stack.enter_context(contextlib.ExitStack()), case.folder / "run.log")
        command = ["sh", "-c", "echo started; exec sleep infinity"]
        variables = {"TENURE_ENDPOINTS": ",".join(failover.endpoints)}
        run.spawn([TENURE_BIN, "run", f"--ttl={TTL_MS}ms", "job", "--", *command], variables)
        await asyncio.to_thread(run.wait_until, lambda output: "started" in output)
        token = (await failover.first.held("job"))["token"]
        await failover.kill_first()
        assert run.is_running, run.log.read_text()
        await asyncio.to_thread(run.stop)
        await failover.watches.aclose()
        why = await failover.survivors[0].why_ended("job", token)
        assert why == "released", run.log.read_text()


@overlap()
@each_driver
async def test_new_client_leaves_a_full_member(driver: Driver) -> None:
    async with start_case(driver) as case, contextlib.AsyncExitStack() as watches:
        full, other, _ = (await case.new_cluster(3, variables=LIMIT)).members
        await Api(full.url).ask("leases")
        await fill(watches, Api(full.url))
        client = await case.new_client(full.address, other.address, DRIVER_OPEN="1")
        await client.take("acquire", timeout_ms=30_000)
        # This constructor connects at once, and the full member welcomes it.
        client = await case.new_client(full.address, other.address)
        await client.take("claim", name="second")


async def acquires_directly(client: Client, api: Api) -> bool:
    """A confirmation moves the grant's deadline, unless both have the same millisecond."""
    for _ in range(5):
        guard = await client.take("acquire", ttl_ms=DIRECT_TTL_MS)
        held = await api.held("job")
        await client.release(guard)
        if held["held_for_ms"] + held["remaining_ms"] > DIRECT_TTL_MS:
            return False
    return True


@overlap()
@each_driver
async def test_client_outlasts_the_start_of_a_new_cluster(driver: Driver) -> None:
    async with start_case(driver) as case:
        # One of three new members has no quorum, and so admits no client.
        tenure = await case.new_cluster(3)
        tenure.kill()
        for member in tenure.members:
            shutil.rmtree(tenure.folder / str(member.number))
        first = await asyncio.to_thread(tenure.members[0].start)
        relay = case.new_relay()
        await relay.route(first.address)
        client = await case.new_client(relay.address, DRIVER_OPEN="1")
        waiter = client.ask("acquire", name="first")

        def is_refused() -> bool:
            received = (b"".join(connection.received) for connection in relay.connections)
            return any(b"HTTP/1.1 503" in data for data in received)

        await eventually(is_refused)
        await asyncio.to_thread(tenure.start)
        success(await waiter)
        # An acquire is not direct while it waits for a leader, as it may in a new cluster.
        await eventually(lambda: acquires_directly(client, Api(first.url)))
