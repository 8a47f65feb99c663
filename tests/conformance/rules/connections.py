"""Rules 14, 15, 16 and 18: lost connections, other clusters, waiting, and large answers."""

import itertools
import time

from rig import eventually

from ..client import success
from ..fake.cluster import Call, Cluster, disconnect, fail, proxy_timeout, stall
from ..fake.table import Json
from .rig import Rig, rule, sleep_after


@rule(14, members=2)
async def lease_survives_the_loss_of_a_member(rig: Rig) -> None:
    rig.cluster.grant_fields = {"extend_after_ms": 200}
    guard = await rig.client.take()
    dead = (await rig.call("extend")).member
    # The member keeps its port, so that no other test can get it.
    outage = Cluster(rig.log)
    outage.id = rig.cluster.id
    for verb in ("hello", "extend"):
        outage.on(verb, disconnect)
    rig.members[dead].join(outage)
    await eventually(lambda: rig.cluster.calls("extend")[-1].member != dead)
    assert await rig.client.is_held(guard)


@rule(14, members=5, needs="race")
async def silent_endpoints_are_tried_in_parallel(rig: Rig) -> None:
    # A client that tries the endpoints in turn has given up each one before it answers.
    async def after_two_more(call: Call) -> Json:
        await rig.call("hello", len(rig.cluster.calls("hello")) + 2)
        return await rig.cluster.answer(call)

    async def start_outage(call: Call) -> Json:
        rig.cluster.on("hello", after_two_more)
        return await stall(call)

    rig.cluster.grant_fields = {"extend_after_ms": 200}
    rig.cluster.on("extend", start_outage)
    await rig.client.take()
    silent = (await rig.call("extend")).member
    await eventually(lambda: any(call.member != silent for call in rig.cluster.calls("extend")))


@rule(14)
async def reconnects_back_off(rig: Rig) -> None:
    rig.cluster.grant_fields = {"extend_after_ms": 200}
    await rig.client.take()
    for verb in ("hello", "extend"):
        rig.cluster.on(verb, disconnect)
    first = await rig.call("extend", len(rig.cluster.calls("extend")) + 1)
    await sleep_after(first, 3_000)
    calls = rig.cluster.calls("hello") + rig.cluster.calls("extend")
    attempts = sum(0 < call.arrived_at - first.arrived_at < 3 for call in calls)
    # The shortest pauses that the rule allows leave room for five rounds.
    assert attempts <= 12, f"{attempts} attempts in 3 s"


@rule(14)
async def retry_after_is_respected(rig: Rig) -> None:
    rig.cluster.on("acquire", fail("overloaded", retry_after_ms=1_500), rig.cluster.answer)
    await rig.client.take("acquire")
    first, retry, *_ = rig.cluster.calls("acquire")
    assert retry.arrived_at - first.arrived_at > 1.35, "the retry came too early"


@rule(15)
async def another_cluster_gets_no_call(rig: Rig) -> None:
    rig.cluster.grant_fields = {"extend_after_ms": 200}
    await rig.client.take()
    other = Cluster(rig.log)
    rig.members[0].join(other)
    assert "error" in await rig.client.ask(name="second"), "another cluster granted a lease"
    await eventually(lambda: other.calls("hello"))
    assert not other.calls("claim") + other.calls("extend"), "another cluster got a call"


@rule(15)
async def recovered_cluster_is_followed(rig: Rig) -> None:
    rig.cluster.grant_fields = {"extend_after_ms": 200}
    guard = await rig.client.take()
    successor = Cluster(rig.log)
    successor.predecessors, successor.table = [rig.cluster.id], rig.cluster.table
    rig.members[0].join(successor)
    await eventually(lambda: successor.calls("extend"))
    assert await rig.client.is_held(guard)


@rule(16)
async def waiter_keeps_its_identity_on_a_new_link(rig: Rig) -> None:
    rig.cluster.table.occupy("job")
    rig.cluster.on("acquire", disconnect, rig.cluster.answer)
    response = rig.client.ask("acquire")
    first, retry = await rig.call("acquire"), await rig.call("acquire", 2)
    assert retry.repeats(first), "the waiter returned with another instance or seq"
    rig.cluster.table.end("job", "released")
    success(await response)


@rule(16)
async def waiter_returns_promptly_after_each_cut(rig: Rig) -> None:
    cuts = [disconnect, proxy_timeout, fail("stopping"), fail("stopping", retry_after_ms=4_000)]
    rig.cluster.on("acquire", *cuts * 5, rig.cluster.answer)
    await rig.client.take("acquire")
    calls = rig.cluster.calls("acquire")
    assert all(call.repeats(calls[0]) for call in calls), "the waiter has another instance or seq"
    pauses = [after.arrived_at - call.arrived_at for call, after in itertools.pairwise(calls)]
    for kind in range(len(cuts)):
        # A busy machine can prolong one pause, but hardly three that lie seconds apart.
        assert min(pauses[kind :: len(cuts)][-3:]) < 1.9, f"the pauses are {pauses}"


@rule(16)
async def waiter_reconnects_promptly_while_its_place_is_kept(rig: Rig) -> None:
    pauses = []

    async def start_outage(call: Call) -> Json:
        rig.cluster.on("hello", *[disconnect] * 5, end_outage, rig.cluster.answer)
        return await disconnect(call)

    async def end_outage(call: Call) -> Json:
        pauses.append(time.monotonic() - rig.cluster.calls("hello")[-2].arrived_at)
        # A growing backoff pauses for at least 2 s here. After a stall of the machine, try again.
        is_settled = pauses[-1] < 1.9 or len(pauses) == 3
        rig.cluster.on("acquire", rig.cluster.answer if is_settled else start_outage)
        return await rig.cluster.answer(call)

    await rig.client.take(name="connects")
    rig.cluster.on("acquire", start_outage)
    await rig.client.take("acquire")
    assert min(pauses) < 1.9, f"the pauses are {pauses}"


@rule(18)
async def large_answer_with_unknown_fields_is_accepted(rig: Rig) -> None:
    async def from_a_later_version(call: Call) -> Json:
        grant = (await rig.cluster.answer(call))["granted"]
        return {"granted": grant | {"new": {"list": [1, None]}, "text": "x" * (2**24 - 1_000)}}

    rig.cluster.on("acquire", from_a_later_version, fail("full"))
    await rig.client.take("acquire")
