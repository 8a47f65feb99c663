"""Tests the clients while one of three members accepts connections, but answers nothing.

A client reaches each member through a relay, so that the test can choose its first member.
"""
# promise:one-believer

import asyncio
import contextlib
import time
from collections.abc import AsyncIterator, Iterator, Sequence

import pytest
from rig import Member, Relay, Tenure, eventually
from rig.overlap import Loop, overlap

from .capabilities.trial import started
from .case import Case, paused, start_case
from .client import DIRECT_TTL_MS, Client, success
from .drivers import DRIVERS, Driver
from .servers import Api

pytestmark = pytest.mark.parametrize("driver", [driver.case() for driver in DRIVERS])
#: The client knows all members, or only a balancer, which leaves open connections alone.
each_layout = pytest.mark.parametrize("layout", ["all-members", "one-address"])

#: A client probes after 0.5 s, and leaves the member 2 s later.
PROMISED_SECONDS = 4
#: For a busy machine. A client that does not probe needs more than 20 s.
TOLERATED_SECONDS = 18
#: A waiter repeats its probe after this long.
STANDBY_TTL_SECONDS = 5


@pytest.fixture(scope="module")
def shared() -> Iterator[Tenure]:
    """For the tests that silence only a relay."""
    with contextlib.ExitStack() as stack:
        yield Tenure(stack, 3)


async def connect(case: Case, members: Sequence[Member], name: str) -> tuple[Client, list[Relay]]:
    """Starts a client that uses the first member, and knows the others."""
    relays = [case.new_relay() for _ in members]
    await relays[0].route(members[0].address)
    client = await case.new_client(*(relay.address for relay in relays))
    await client.release(await client.take("acquire", name=name))
    for relay, member in zip(relays[1:], members[1:], strict=True):
        await relay.route(member.address)
    return client, relays


def mentions(client: Client, relay: Relay) -> list[str]:
    return [line for line in client.logged if relay.address in line]


def messages_sent(relays: Sequence[Relay]) -> int:
    return sum(len(connection.sent) for relay in relays for connection in relay.connections)


async def time_free_lock(driver: Driver, role: str) -> float:
    """Stops the client's member, and returns the seconds that a free lock then takes."""
    async with start_case(driver) as case:
        tenure = await case.new_cluster(3)
        silent = await asyncio.to_thread(tenure.leader if role == "leader" else tenure.follower)
        others = [member for member in tenure.members if member is not silent]
        client, _ = await connect(case, [silent, *others], "first")
        with paused(silent.pid):
            began = time.monotonic()
            guard = await client.take("acquire", name="free", ttl_ms=DIRECT_TTL_MS)
            seconds = time.monotonic() - began
            assert (await Api(others[0].url).held("free"))["token"] == guard.token
        return seconds


async def time_takeover(
    case: Case, tenure: Tenure, name: str, layout: str, *, waited: float = 3, freezes: bool = False
) -> float:
    """Silences the follower at which a standby has waited, and frees the lease. Returns the seconds
    until the standby leads. Only with `freezes` does the member also fall silent for its peers."""
    silent = await asyncio.to_thread(tenure.follower)
    others = [member for member in tenure.members if member is not silent]
    api = Api(others[0].url)
    members = [silent] if layout == "one-address" else [silent, *others]
    client, relays = await connect(case, members, name)
    release = await api.occupy(name)
    standby = client.request("lead", name=name, ttl_ms=STANDBY_TTL_SECONDS * 1_000)
    await api.await_waiters(name, 1)
    await api.await_age(name, (await api.held(name))["held_for_ms"] + waited * 1_000)
    if layout == "one-address":
        relays[0].redirect(others[0].address)
    if freezes:
        case.stack.enter_context(paused(silent.pid))
    elif layout == "one-address":
        relays[0].stall()
    else:
        relays[0].silence()
    ended_at = time.monotonic()
    await api.ask("release", **release)
    token = await asyncio.wait_for(started(standby), 2 * TOLERATED_SECONDS)
    seconds = time.monotonic() - ended_at
    assert (await api.held(name))["token"] == token
    return seconds


@overlap()
@each_layout
async def test_standby_leaves_a_member_that_falls_silent(
    driver: Driver, shared: Tenure, layout: str
) -> None:
    async with start_case(driver) as case:
        seconds = await time_takeover(case, shared, f"{driver.name}/standby/{layout}", layout)
        assert seconds < TOLERATED_SECONDS


@overlap(2)
async def test_free_lock_leaves_a_silent_leader(driver: Driver) -> None:
    assert await time_free_lock(driver, "leader") < TOLERATED_SECONDS


@overlap()
async def test_short_timeouts_leave_a_silent_member(driver: Driver, shared: Tenure) -> None:
    name = f"{driver.name}/short"
    async with start_case(driver) as case:
        client, relays = await connect(case, shared.members, name)
        relays[0].silence()
        began = time.monotonic()
        failures = 0
        while "error" in await client.ask("acquire", name=f"{name}/{failures}", timeout_ms=1_000):
            failures += 1
            assert time.monotonic() - began < TOLERATED_SECONDS, f"{failures} calls have failed"
        await eventually(lambda: mentions(client, relays[0]), TOLERATED_SECONDS)


@overlap()
async def test_many_calls_leave_a_silent_member_with_one_warning(
    driver: Driver, shared: Tenure
) -> None:
    name = f"{driver.name}/many"
    async with start_case(driver) as case:
        client, relays = await connect(case, shared.members, name)
        relays[0].silence()
        calls = [client.ask("acquire", name=f"{name}/{number}") for number in range(8)]
        if "slot" not in driver.lacks:
            calls.append(client.ask("slot", name=f"{name}/pool", slots=2))
        async with asyncio.timeout(TOLERATED_SECONDS):
            for call in calls:
                success(await call)
        assert len(await eventually(lambda: mentions(client, relays[0]))) == 1


@contextlib.asynccontextmanager
async def ahead_of_a_rival(api: Api, name: str) -> AsyncIterator[None]:
    """Queues a rival behind the client. After the block, the client must get the lease first."""
    await api.await_waiters(name, 1)
    claim = {"holder": "rival", "instance": "2", "seq": "1", "timeout_ms": 300_000}
    rival = asyncio.create_task(api.ask("acquire", name=name, **claim))
    try:
        await api.await_waiters(name, 2)
        yield
        await api.await_waiters(name, 2)
        await api.ask("release", name=name, token=(await api.held(name))["token"])
        assert (await eventually(lambda: api.held(name)))["holder"] == "a"
    finally:
        rival.cancel()


@overlap()
async def test_waiter_takes_its_place_to_another_member(driver: Driver) -> None:
    async with start_case(driver) as case:
        # An election would lose the queue, so both relays lead to the only member.
        [member] = (await case.new_cluster()).members
        api = Api(member.url)
        client, relays = await connect(case, [member, member], "job")
        await api.occupy("job")
        acquire_is_sent = relays[0].delay_next()
        waiter = client.ask("acquire")
        await acquire_is_sent
        await asyncio.wait_for(relays[0].delay_next(), TOLERATED_SECONDS)  # This is the probe.
        relays[0].silence()
        async with ahead_of_a_rival(api, "job"):
            await eventually(lambda: mentions(client, relays[0]), TOLERATED_SECONDS)
            await relays[0].route(None)  # The old connection must not keep the place.
            success(await client.send("get", name="job"))
        success(await waiter)


@pytest.mark.exclusive
@overlap()
@pytest.mark.parametrize("pause_seconds", [0, 3], ids=["running", "paused"])
async def test_waiter_stays_quietly_at_a_healthy_member(
    driver: Driver, shared: Tenure, pause_seconds: int
) -> None:
    name = f"{driver.name}/healthy-{pause_seconds}"
    api = Api(shared.members[0].url)
    async with start_case(driver) as case:
        client, relays = await connect(case, shared.members, name)
        await api.occupy(name)
        acquire_is_sent = relays[0].delay_next()
        waiter = client.ask("acquire", name=name, ttl_ms=STANDBY_TTL_SECONDS * 1_000)
        await acquire_is_sent
        await relays[0].delay_next()  # This is the probe. Its answer arrives during the pause.
        with paused(client.pid):
            await asyncio.sleep(pause_seconds)
        async with ahead_of_a_rival(api, name):
            await api.await_age(name, 6_000)
            began = time.monotonic()
            before = messages_sent(relays)
            await api.await_age(name, 15_000)
            probes_max = 1 + (time.monotonic() - began) // STANDBY_TTL_SECONDS
            assert messages_sent(relays) - before <= probes_max, "more than one probe in a ttl"
        success(await waiter)
        assert messages_sent(relays[1:]) == 0
        assert not mentions(client, relays[0])


@pytest.mark.exclusive
@pytest.mark.parametrize("role", ["follower", "leader"])
def test_time_of_a_free_lock(driver: Driver, loop: Loop, figures: list[str], role: str) -> None:
    seconds = loop.run(time_free_lock(driver, role))
    figures.append(f"a free lock took {seconds:.2f} s with a silent {role}")
    assert seconds <= PROMISED_SECONDS


@pytest.mark.exclusive
@each_layout
# After 6 s, the second probe has just been answered. That is the worst moment.
@pytest.mark.parametrize("waited", [3, 6])
def test_time_of_a_takeover(
    driver: Driver, loop: Loop, figures: list[str], layout: str, waited: int
) -> None:
    async def measure() -> float:
        async with start_case(driver) as case:
            tenure = await case.new_cluster(3)
            return await time_takeover(case, tenure, "job", layout, waited=waited, freezes=True)

    seconds = loop.run(measure())
    figures.append(f"a standby took over in {seconds:.2f} s ({layout}, after {waited} s)")
    assert seconds <= STANDBY_TTL_SECONDS + PROMISED_SECONDS
