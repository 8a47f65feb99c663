"""Rules 3 to 9: when a client may believe that it holds a lease."""
# promise:one-believer

import asyncio
import time

from rig import eventually

from ..fake.cluster import Call, fail, stall
from ..fake.table import FIRST_TOKEN, Json
from .lapse import HOLD_MS, expect_lapse, take_lapsing_grant
from .rig import Rig, rule, sleep_after


@rule(3)
async def belief_counts_from_the_request(rig: Rig) -> None:
    async def slow(call: Call) -> Json:
        await asyncio.sleep(1)
        return await rig.cluster.answer(call)

    rig.cluster.on("claim", slow)
    await expect_lapse(rig, await take_lapsing_grant(rig))


@rule(3, members=2)
async def belief_counts_from_the_answered_attempt(rig: Rig) -> None:
    async def after_the_retry(call: Call) -> Json:
        await rig.call("extend", 2)
        return await rig.cluster.answer(call)

    rig.cluster.grant_fields = {"hold_ms": HOLD_MS, "extend_after_ms": 200}
    rig.cluster.on("extend", after_the_retry, stall)
    guard = await rig.client.take()
    await sleep_after(await rig.call("extend"), HOLD_MS)
    assert not await rig.client.is_held(guard), "the client believes after safe_until"


@rule(3)
async def belief_is_limited_by_the_ttl(rig: Rig) -> None:
    rig.cluster.grant_fields = {"hold_ms": 3_600_000}
    rig.cluster.on("extend", stall)
    await expect_lapse(rig, await rig.client.take(ttl_ms=HOLD_MS * 1010 // 990))


@rule(4)
async def belief_ends_without_a_timer(rig: Rig) -> None:
    guard = await take_lapsing_grant(rig)
    is_held = await rig.client.is_held(guard, block_ms=HOLD_MS + 100)
    assert not is_held, "the client believes after its thread was blocked until safe_until"
    await rig.client.lost(guard)


@rule(4)
async def late_answer_does_not_restore_belief(rig: Rig) -> None:
    has_lapsed = asyncio.Event()

    async def too_late(call: Call) -> Json:
        await has_lapsed.wait()
        return rig.cluster.table.apply(call.verb, call.body)

    rig.cluster.grant_fields = {"hold_ms": HOLD_MS, "extend_after_ms": 2_500}
    rig.cluster.on("extend", too_late)
    rig.cluster.on("release", stall)
    guard = await rig.client.take()
    await expect_lapse(rig, guard)
    has_lapsed.set()
    await asyncio.sleep(1)
    assert not await rig.client.is_held(guard), "a lost grant is held again"


@rule(5)
async def belief_ends_before_the_release_is_sent(rig: Rig) -> None:
    rig.cluster.on("release", stall)
    guard = await rig.client.take()
    rig.client.send("release", guard=guard.id)
    await rig.call("release")
    assert not await rig.client.is_held(guard), "the client believes during its release"


@rule(5, needs="transfer")
async def refused_transfer_ends_the_grant(rig: Rig) -> None:
    guard = await rig.client.take()
    assert "error" in await rig.client.send("transfer", guard=guard.id, to="b")
    assert not await rig.client.is_held(guard), "the client believes after a transfer"
    await eventually(lambda: not rig.cluster.table.grants)


@rule(6)
async def belief_ends_when_the_members_clock_jumps(rig: Rig) -> None:
    rig.cluster.grant_fields = {"extend_after_ms": 200}
    guard = await rig.client.take()
    rig.cluster.table.jump_clock()
    await rig.client.lost(guard)
    assert not await rig.client.is_held(guard)


@rule(6)
async def belief_ends_when_the_grant_is_gone(rig: Rig) -> None:
    for code in ("lost", "stale_token", "not_yours"):
        rig.cluster.on("extend", rig.cluster.answer)
        rig.cluster.grant_fields = {"extend_after_ms": 200}
        guard = await rig.client.take(name=code)
        rig.cluster.on("extend", fail(code))
        await rig.client.lost(guard)
        assert not await rig.client.is_held(guard), f"the client believes after {code}"


@rule(6)
async def revoked_grant_is_held_but_not_extended(rig: Rig) -> None:
    rig.cluster.grant_fields = {"extend_after_ms": 200}
    rig.cluster.on("extend", fail("ending", remaining_ms=600_000))
    guard = await rig.client.take()
    await sleep_after(await rig.call("extend"), 3_000)
    assert await rig.client.is_held(guard), "the client gave up before safe_until"
    # A client on a slow machine may repeat the attempt once before it reads the answer.
    assert len(rig.cluster.calls("extend")) <= 2, "the client keeps extending a revoked grant"


@rule(6)
async def extends_continue_after_a_failure(rig: Rig) -> None:
    rig.cluster.grant_fields = {"extend_after_ms": 200}
    failures = [fail(code) for code in ("unauthenticated", "no_leader", "unknown")]
    rig.cluster.on("extend", *failures, rig.cluster.answer)
    guard = await rig.client.take(ttl_ms=24_000)
    await rig.call("extend", len(failures) + 1)
    assert await rig.client.is_held(guard)


@rule(7)
async def unconfirmed_grant_is_not_believed(rig: Rig) -> None:
    async def unconfirmed(call: Call) -> Json:
        grant = (await rig.cluster.answer(call))["granted"]
        # The first grant ends before the client can confirm it.
        if grant["token"] == str(FIRST_TOKEN):
            rig.cluster.table.end("job", "unconfirmed")
        return {"granted": grant | {"confirmed": False}}

    rig.cluster.on("acquire", unconfirmed)
    guard = await rig.client.take("acquire")
    assert guard.token != str(FIRST_TOKEN), "the program got a grant that was never confirmed"
    assert guard.token in [call.body["token"] for call in rig.cluster.calls("extend")]
    first, *_, last = rig.cluster.calls("acquire")
    assert last.follows(first), "the second acquire has no new seq"


@rule(7)
async def overdue_grant_is_not_believed(rig: Rig) -> None:
    async def overdue(call: Call) -> Json:
        await asyncio.sleep(0.5)
        grant = (await rig.cluster.answer(call))["granted"]
        rig.cluster.table.end("job", "expired")
        return {"granted": grant | {"hold_ms": 300, "extend_after_ms": 100}}

    rig.cluster.on("acquire", overdue, rig.cluster.answer)
    guard = await rig.client.take("acquire")
    assert guard.token != str(FIRST_TOKEN), "the program got a grant after its safe_until"
    assert await rig.client.is_held(guard)


@rule(8)
async def extend_follows_the_members_schedule(rig: Rig) -> None:
    rig.cluster.grant_fields = {"extend_after_ms": 2_000}
    asked_at = time.monotonic()
    await rig.client.take()
    # A third of the ttl is far beyond the time limit of the test.
    assert (await rig.call("extend")).arrived_at - asked_at > 1.8, "the extend came too early"


@rule(8)
async def failed_extend_ignores_a_long_retry_after(rig: Rig) -> None:
    rig.cluster.grant_fields = {"extend_after_ms": 200}
    rig.cluster.on("extend", fail("overloaded", retry_after_ms=600_000), rig.cluster.answer)
    guard = await rig.client.take(ttl_ms=16_000)
    await rig.call("extend", 2)
    assert await rig.client.is_held(guard)


@rule(9)
async def program_gets_the_exact_token(rig: Rig) -> None:
    guard = await rig.client.take()
    assert guard.token == rig.cluster.table.grants["job"].token
