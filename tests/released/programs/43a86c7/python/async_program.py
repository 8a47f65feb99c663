"""A program written against the asyncio client of release 43a86c7. Never change it.

It names every public class, method, argument and attribute, and mypy checks their types.
"""

import asyncio
import os
import pickle
import ssl
from collections.abc import Awaitable, Mapping
from typing import Any, TypeVar, assert_type

import tenure

Failure = TypeVar("Failure", bound=Exception)
ENDPOINT = os.environ["TENURE_ENDPOINTS"]
TTL = 120
PATIENCE = 60


async def fails(kind: type[Failure], call: Awaitable[object]) -> Failure:
    try:
        await call
    except kind as error:
        return error
    raise AssertionError(f"no {kind.__name__}")


async def double(number: int) -> int:
    return 2 * number


async def guards(session: tenure.Session, other: tenure.Session) -> None:
    guard: tenure.Guard = await session.hold(
        "a",
        holder="h",
        ttl=TTL,
        value="1",
        namespace="n",
        timeout=PATIENCE,
        slots=None,
        reuse=False,
    )
    async with guard as entered:
        assert entered is guard
        assert (guard.namespace, guard.name, guard.holder) == ("n", "a", "h")
        assert assert_type(guard.token, int) == 1
        assert assert_type(guard.slot, int | None) is None
        assert assert_type(guard.ttl, float) == TTL
        assert assert_type(guard.ending, tenure.Lost | None) is None
        assert assert_type(guard.safe_until, int) > session.clock.now()
        assert guard.is_held() and 0 < guard.remaining() <= TTL and guard.held_for() > 0
        guard.ensure_held()
        guard.settle()
        assert await guard.run(double(1)) == 2 and await guard.run(double, 2) == 4
        await guard.set_value(value="2")
        nested = await fails(tenure.NestedHold, session.hold("a", holder="h", namespace="n"))
        assert nested.code == "held"
        assert await session.hold("a", holder="h", namespace="n", reuse=True) is guard
        await reads(other)
    assert not guard.is_held()
    assert await other.wait("a", after=1, timeout=PATIENCE, namespace="n") > 1

    guard = await session.claim(
        name="b", holder="h", ttl=TTL, value=None, namespace="n", within=PATIENCE
    )
    await guard.transfer(to="heir", force=True)
    history: list[tenure.HistoryEntry] = await other.history("b", namespace="n", limit=10)
    assert (history[-1].namespace, history[-1].name) == ("n", "b")
    end: tenure.End = history[-1].end
    assert (end.token, end.holder, end.why, end.reason) == (guard.token, "h", "transferred", None)
    assert end.ago_ms >= 0 and end.remained_ms > 0


async def reads(session: tenure.Session) -> None:
    lease: tenure.Lease = await session.get(name="a", namespace="n")
    assert (lease.namespace, lease.name, lease.cooldown, lease.last_end) == ("n", "a", None, None)
    assert assert_type(lease.revision, int) > 0 and assert_type(lease.pins, list[tenure.Pin]) == []
    held: tenure.Held | None = lease.held
    assert held is not None and lease["held"]["value"] == held.value == "2"
    assert (held.holder, held.token, held.ttl_ms, held.confirmed) == ("h", 1, TTL * 1000, True)
    assert (held.ending, held.ending_heir) == (None, None)
    assert held.remaining_ms > 0 and held.held_for_ms is not None
    pin = tenure.Pin({"entity": "machine-0"})
    assert (pin.entity, pin.why) == ("machine-0", None)

    leases: list[tenure.Lease] = await session.list(namespace="n", prefix="a", holder="h")
    assert [one.name for one in leases] == ["a"]
    assert await session.count(namespace="n", prefix="a", holder="h") == 1
    # Without a namespace, these two cover all namespaces, and the other calls use `default`.
    assert len(await session.list()) == await session.count() == 1
    assert (await session.get("a")).namespace == "default" and await session.history() == []
    check: tenure.TokenCheck = await session.check(name="a", token=1, namespace="n")
    assert (check.token, check.holder) == (1, "h") and min(check.remaining_ms, check.revision) > 0

    refused = await fails(tenure.Refused, session.claim("a", holder="other", namespace="n"))
    assert (refused.code, refused.problem["holder"], refused.end) == ("held", "h", None)
    assert refused.message and pickle.loads(pickle.dumps(refused)).code == "held"
    waited = await fails(tenure.Refused, session.wait("a", timeout=0.05, namespace="n"))
    assert waited.code == "still_held"
    assert (await fails(tenure.BadCall, session.get("a" * 300))).problem["field"] == "name"


async def losses(session: tenure.Session, other: tenure.Session) -> None:
    watcher: tenure.Watcher = await other.watch(name="c", prefix=None, after=None, namespace="n")
    guard = await session.hold("c", holder="h", ttl=TTL, namespace="n")
    async with watcher:
        event: tenure.Event = await anext(aiter(watcher))
        assert (event.namespace, event.name, event.what) == ("n", "c", "granted")
        assert assert_type(event.detail, dict[str, Any])["holder"] == "h"
        assert int(event.revision) == assert_type(watcher.revision, int)
    watcher.close()

    reported: asyncio.Queue[tenure.Lost] = asyncio.Queue()
    guard.on_lost(callback=reported.put_nowait)
    revocation: tenure.Revocation = await other.revoke(
        name="c", token=guard.token, why="maintenance", now=True, namespace="n"
    )
    assert (revocation.token, revocation.remaining_ms) == (guard.token, None)
    error = await fails(tenure.LeaseLost, guard.set_value("late"))
    lost: tenure.Lost = await guard.lost()
    assert (error.name, error.lost, await reported.get()) == ("c", lost, lost)
    assert (lost.token, lost.why, lost.reason) == (guard.token, "revoked", "maintenance")
    assert lost.end is not None and lost.end["holder"] == "h"
    await fails(tenure.LeaseLost, guard.run(double, 1))


async def jobs(session: tenure.Session, other: tenure.Session) -> None:
    job = await session.once(
        name="job",
        per=3600,
        holder="h",
        ttl=TTL,
        value="v",
        namespace="n",
        timeout=PATIENCE,
        count_failures=True,
    )
    await job.done()
    done = await fails(tenure.Done, other.once("job", per=3600, holder="other", namespace="n"))
    assert done.end is not None and done.end.holder == "h" and 0 < done.remaining <= 3240

    guard = await session.hold("year", holder="h")
    assert (guard.namespace, guard.ttl) == ("default", 15)
    await guard.release(cooldown=366 * 86_400)
    cooldown: tenure.Cooldown | None = (await other.get("year")).cooldown
    assert cooldown is not None and cooldown.admitted is None
    assert cooldown.remaining_ms > 365 * 86_400_000


async def pools_and_sets(session: tenure.Session, other: tenure.Session) -> None:
    slots = [await one.hold("gpu", holder="h", ttl=TTL, slots=2) for one in (session, other)]
    assert [(guard.name, guard.slot) for guard in slots] == [("gpu/0", 0), ("gpu/1", 1)]

    both: tenure.Guards = await session.hold_all(
        names=["y", "x"], holder="h", ttl=TTL, value="v", namespace="n", timeout=PATIENCE
    )
    async with both:
        mapping: Mapping[str, tenure.Guard] = both
        assert sorted(mapping) == ["x", "y"] and both["x"].name == "x"
        assert both.is_held() and both.remaining() > 0 and await both.run(double, 1) == 2
        refused = await fails(
            tenure.Refused, other.claim_all(["z", "y"], holder="o", namespace="n")
        )
        assert refused.problem["name"] == "y"
    both = await other.claim_all(
        names=iter(["z", "y"]), holder="o", ttl=TTL, value=None, namespace="n", within=PATIENCE
    )
    await both.release()
    assert (await both.lost()).why == "released"


async def main() -> None:
    tls = ssl.create_default_context(cafile=os.environ["TENURE_CA"])
    explicit = tenure.connect(ENDPOINT, tls=tls, token=os.environ["TENURE_CREDENTIAL"])
    async with (
        asyncio.timeout(3 * PATIENCE),
        explicit as session,
        tenure.connect(ENDPOINT) as other,
    ):
        assert assert_type(session.instance, int) != other.instance
        for part in (guards, losses, jobs, pools_and_sets):
            await part(session, other)
        await other.close()
        await fails(tenure.Unavailable, other.get("a"))
    assert tenure.Unknown(unanswered=1, last=None).last is None
    for refusal in (tenure.BadCall, tenure.Done, tenure.NestedHold):
        assert issubclass(refusal, tenure.Refused)
    for kind in (tenure.Refused, tenure.LeaseLost, tenure.Unavailable, tenure.Unknown):
        assert issubclass(kind, tenure.TenureError)
    assert assert_type(tenure.__version__, str)
    print("passed")


asyncio.run(main())
