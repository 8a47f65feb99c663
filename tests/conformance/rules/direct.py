"""Rules 7 and 21: direct acquires, whose grant needs no confirmation if its answer is in time."""

from ..client import DIRECT_TTL_MS, success
from ..fake.cluster import Call, fail
from ..fake.table import Json
from .rig import Rig, rule, sleep_after


async def expect_no_confirmation(rig: Rig, op: str, **fields: int) -> None:
    rig.cluster.grant_fields = {"extend_after_ms": 19_000}
    for value in ({}, {"value": "v"}):
        await rig.client.release(await rig.client.take(op, ttl_ms=DIRECT_TTL_MS, **fields, **value))
    assert all(call.body.get("direct") for call in rig.cluster.calls("acquire"))
    assert not rig.cluster.calls("extend") and not rig.cluster.calls("claim")


@rule(7, needs="direct")
async def direct_grant_needs_no_confirmation(rig: Rig) -> None:
    await expect_no_confirmation(rig, "acquire")


@rule(21, needs="direct-slot")
async def direct_slot_needs_no_confirmation(rig: Rig) -> None:
    await expect_no_confirmation(rig, "slot", slots=2)


async def expect_confirmation_of_a_late_answer(rig: Rig, op: str, **fields: int) -> None:
    async def overdue(call: Call) -> Json:
        grant = (await rig.cluster.answer(call))["granted"]
        await sleep_after(call, 500)
        return {"granted": grant | {"hold_ms": 500, "extend_after_ms": 300}}

    rig.cluster.on("acquire", overdue)
    rig.cluster.on("extend", fail("no_leader"))
    response = rig.client.ask(op, ttl_ms=DIRECT_TTL_MS, **fields)
    await rig.call("extend", 2)
    assert not response.done(), "the program got a grant after its safe_until"
    rig.cluster.on("extend", rig.cluster.answer)
    guard = success(await response)["id"]
    assert success(await rig.client.send("held", guard=guard))["held"]


@rule(7)
async def overdue_direct_grant_is_confirmed(rig: Rig) -> None:
    await expect_confirmation_of_a_late_answer(rig, "acquire")


@rule(21, needs="slot")
async def overdue_direct_slot_is_confirmed(rig: Rig) -> None:
    await expect_confirmation_of_a_late_answer(rig, "slot", slots=2)


@rule(21, needs="direct-slot")
async def late_acquire_of_a_slot_gets_a_new_seq(rig: Rig) -> None:
    rig.cluster.on("acquire", fail("late"), rig.cluster.answer)
    await rig.client.take("slot", slots=2, ttl_ms=DIRECT_TTL_MS)
    first, *_, last = rig.cluster.calls("acquire")
    assert last.follows(first), "the second acquire has no new seq"
