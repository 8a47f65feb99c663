"""Rules 21 and 22: pools, and several leases."""

from rig import eventually

from ..client import success
from ..fake.cluster import Call, Disconnect, Handler, fail
from ..fake.table import Json
from .rig import Rig, rule, sleep_after


@rule(21, needs="slot")
async def each_caller_gets_its_own_slot(rig: Rig) -> None:
    async def from_the_queue(call: Call) -> Json:
        return rig.cluster.table.apply("acquire", call.body | {"direct": False})

    rig.cluster.on("acquire", from_the_queue)
    responses = [success(await rig.client.ask("slot", slots=3)) for _ in range(2)]
    assert [response["slot"] for response in responses] == [0, 1]
    confirmed = {call.body["name"] for call in rig.cluster.calls("extend")}
    assert confirmed == {"job/0", "job/1"}
    success(await rig.client.send("release", guard=responses[0]["id"]))
    assert list(rig.cluster.table.grants) == ["job/1"]


@rule(22, needs="all")
async def leases_are_acquired_in_byte_order(rig: Rig) -> None:
    # Without composition, the first two names swap places. In UTF-16, the last two do.
    names = ["z", "u\u0308", "\uff21", "\U0001f512"]
    rig.cluster.table.occupy(names[-1])
    response = rig.client.ask("all", names=names[::-1])
    await eventually(
        lambda: names[-1] in [call.body["name"] for call in rig.cluster.calls("acquire")]
    )
    rig.cluster.table.end(names[-1], "released")
    success(await response)
    assert list(rig.cluster.table.grants) == ["z", "\u00fc", *names[2:]]


@rule(22, needs="all")
async def lease_that_is_lost_while_waiting_is_acquired_again(rig: Rig) -> None:
    table = rig.cluster.table
    rig.cluster.grant_fields = {"extend_after_ms": 200}
    table.occupy("b")
    response = rig.client.ask("all", names=["a", "b"])
    await rig.call("acquire", 2)
    table.end("a", "expired")
    await sleep_after(await rig.call("extend", len(rig.cluster.calls("extend")) + 1), 3_000)
    table.end("b", "released")
    tokens = success(await response)["tokens"]
    assert tokens == {name: grant.token for name, grant in table.grants.items()}


@rule(22, needs="all")
async def timeout_releases_every_lease(rig: Rig) -> None:
    rig.cluster.table.occupy("b")
    assert "error" in await rig.client.ask("all", names=["a", "b"], timeout_ms=2_000)
    await eventually(lambda: "a" not in rig.cluster.table.grants)


async def expect_no_mixed_grants(rig: Rig, retry: Handler) -> None:
    """The answer to a claim of two leases is lost, and one of its grants ends before the retry."""
    table, first_tokens = rig.cluster.table, set[str]()

    async def half_ended(call: Call) -> Json:
        first_tokens.update(grant["token"] for grant in (await rig.cluster.answer(call))["grants"])
        table.end("a", "revoked")
        raise Disconnect

    rig.cluster.on("claim", half_ended, retry)
    tokens = success(await rig.client.ask("all", names=["a", "b"]))["tokens"]
    assert first_tokens and not first_tokens & set(tokens.values()), "one token is old, one new"
    assert tokens == {name: grant.token for name, grant in table.grants.items()}


@rule(22, needs="all")
async def claim_that_is_late_mixes_no_grants(rig: Rig) -> None:
    async def late_unless_new(call: Call) -> Json:
        is_new = call.follows(rig.cluster.calls("claim")[0])
        return await (rig.cluster.answer if is_new else fail("late"))(call)

    await expect_no_mixed_grants(rig, late_unless_new)


@rule(22, needs="all")
async def claim_whose_end_is_forgotten_mixes_no_grants(rig: Rig) -> None:
    await expect_no_mixed_grants(rig, rig.cluster.answer)
