"""A program written against the asyncio client of release 11062400. Never change it.

It uses the calls, arguments and attributes that this release added, and mypy checks their types.
"""

import asyncio
import contextlib
import os
from datetime import UTC, datetime, timedelta
from typing import assert_type

import tenure

TTL = timedelta(minutes=2)
HOUR = timedelta(hours=1)


async def jobs(session: tenure.Session, other: tenure.Session) -> None:
    noon = datetime(2026, 12, 26, 12, 20, tzinfo=UTC)
    assert tenure.occurrence_key(unit=timedelta(minutes=15), at=noon) == "2026-12-26T12:15Z"
    assert tenure.occurrence_key("month", noon.timestamp()) == "2026-12"
    async with session.once_each(
        "nightly",
        unit="day",
        holder="runner",
        ttl=TTL,
        value="1",
        namespace="n",
        timeout=HOUR,
        remember=48 * HOUR,
        at_most_once=False,
        count_failures=False,
    ) as guard:
        key = assert_type(guard.occurrence, str | None)
    assert key
    try:
        await other.once_for("nightly", key)
    except tenure.Done as done:
        assert done.occurrence == key
        assert done.end and done.end.holder == "runner"
    else:
        raise AssertionError("the job ran twice")

    # The first failure leaves the occurrence open, and the second counts.
    runs = 0
    for at_most_once in (False, True, False):
        with contextlib.suppress(ZeroDivisionError, tenure.Done):
            async with session.once_for(
                "migrate",
                key="v1",
                holder=None,
                ttl=TTL,
                value=None,
                namespace=None,
                timeout=None,
                remember=HOUR,
                at_most_once=at_most_once,
                count_failures=False,
            ):
                runs += 1
                raise ZeroDivisionError
    assert runs == 2


async def queues(session: tenure.Session, other: tenure.Session) -> None:
    async with session.hold("gpu", slots=1, ttl=TTL) as guard:
        waiting = asyncio.create_task(other.hold("gpu", slots=1, ttl=TTL))
        pool: tenure.PoolQueue | None = None
        while not (pool and pool.total):
            queue: tenure.LeaseQueue = await session.queue("gpu", namespace="n", limit=10)
            pool = queue.pool
        slot: tenure.HeldSlot = pool.held[0]
        waiter: tenure.Waiter = pool.waiters[0]
        assert (queue.waiters, queue.total, pool.slots) == ([], 0, 1)
        assert (slot.slot, slot.holder, slot.token) == (0, "h", guard.token)
        assert (waiter.holder, waiter.connected) == ("other", True)
        assert waiter.waited_ms is not None and waiter.exact is not None
    await (await waiting).release(cooldown=HOUR)
    lease = await session.get("gpu/0")
    assert lease.cooldown and lease.release_cooldown_ms_max is None


async def elections(session: tenure.Session, other: tenure.Session) -> None:
    election: tenure.Election = session.election("e", holder="a", ttl=TTL, value="0", namespace="n")
    async with contextlib.aclosing(other.election("e").observe()) as leaders:
        assert await anext(leaders) is None
        guard = await election.campaign(value="1", timeout=HOUR)
        leader: tenure.Leader | None = await anext(leaders)
        assert leader and (leader.holder, leader.token, leader.value) == ("a", guard.token, "1")
    await election.proclaim(value="2")
    assert await election.leader() == tenure.Leader("a", guard.token, "2")
    await election.resign()
    assert not guard.is_held()

    terms: asyncio.Queue[tenure.Guard] = asyncio.Queue()

    async def work(guard: tenure.Guard) -> None:
        terms.put_nowait(guard)
        await asyncio.Future()

    leading = asyncio.create_task(election.lead(work=work))
    first = await terms.get()
    health: tenure.Health = election.health()
    assert health.healthy and health.leading and isinstance(health.reason, str)
    await other.revoke("e", first.token)
    assert (await terms.get()).token > first.token
    election.stop()
    await leading
    assert await election.leader() is None


async def main() -> None:
    endpoints = [os.environ["TENURE_ENDPOINTS"]]
    async with (
        tenure.open(endpoints, tls=None, token=None, namespace="n", holder="h") as session,
        tenure.connect(namespace="n", holder="other") as other,
    ):
        assert assert_type(session.namespace, str) == "n"
        for part in (jobs, queues, elections):
            await part(session, other)
    error = tenure.OtherCluster("a", "b")
    assert isinstance(error, tenure.TenureError) and (error.ours, error.theirs) == ("a", "b")
    print("passed")


asyncio.run(main())
