"""Rule 8: which extends a member may delay, so that they share a log entry."""

from ..fake.cluster import Call, fail, stall
from ..fake.table import Json
from .rig import Rig, rule


@rule(8, needs="patience")
async def only_the_first_attempt_of_a_keep_alive_is_patient(rig: Rig) -> None:
    answer = rig.cluster.answer

    async def unconfirmed(call: Call) -> Json:
        return {"granted": (await answer(call))["granted"] | {"confirmed": False, "hold_ms": 0}}

    rig.cluster.grant_fields = {"extend_after_ms": 200}
    rig.cluster.on("acquire", unconfirmed)
    rig.cluster.on("extend", answer, fail("overloaded"), fail("no_leader"), answer)
    await rig.client.take("acquire")
    await rig.call("extend", 5)
    patience = [call.patience_ms for call in rig.cluster.calls("extend")[:5]]
    # A confirmation, a keep-alive with two retries, and the next keep-alive.
    assert patience == [None, 250, None, None, 250], f"the extends have the patience {patience}"


@rule(8, needs="patience")
async def patience_is_a_fiftieth_of_a_short_ttl(rig: Rig) -> None:
    rig.cluster.grant_fields = {"extend_after_ms": 200}
    await rig.client.take(ttl_ms=12_049)
    assert (await rig.call("extend")).patience_ms == 240


@rule(8, needs="patience")
async def keep_alive_near_its_deadline_is_not_patient(rig: Rig) -> None:
    rig.cluster.grant_fields = {"extend_after_ms": 200, "hold_ms": 29_000}
    await rig.client.take(ttl_ms=60_000)
    assert (await rig.call("extend")).patience_ms is None


@rule(8, needs="patience")
async def release_does_not_wait_for_a_keep_alive(rig: Rig) -> None:
    rig.cluster.grant_fields = {"extend_after_ms": 200}
    rig.cluster.on("extend", stall)
    guard = await rig.client.take()
    await rig.call("extend")
    await rig.client.release(guard)
