"""Rules 10 to 13: retries, and calls whose outcome is uncertain."""

import asyncio
import itertools
import time

from rig import eventually

from ..fake.cluster import Call, Handler, disconnect, fail, stall
from ..fake.table import Json
from .rig import Rig, rule


@rule(10)
async def retry_repeats_instance_and_seq(rig: Rig) -> None:
    rig.cluster.on("claim", rig.cluster.lose_answer, rig.cluster.answer)
    await rig.client.take()
    first, retry, *_ = rig.cluster.calls("claim")
    assert retry.repeats(first), "the retry has another instance or seq"
    assert retry.body["deadline_ms"] <= first.body.get("deadline_ms", 5_000)


@rule(10)
async def new_claim_has_a_new_seq(rig: Rig) -> None:
    await rig.client.release(await rig.client.take())
    await rig.client.take()
    first, *_, last = rig.cluster.calls("claim")
    assert last.follows(first), "the second claim looks like a retry of the first"


@rule(10)
async def claim_after_late_has_a_new_seq(rig: Rig) -> None:
    async def late_unless_new(call: Call) -> Json:
        is_new = call.follows(rig.cluster.calls("claim")[0])
        return await (rig.cluster.answer if is_new else fail("late"))(call)

    rig.cluster.on("claim", late_unless_new)
    await rig.client.take()


async def lose_a_grant(rig: Rig, holder: str) -> None:
    """No claim is answered. The first one takes effect 500 ms after its deadline."""
    asked_at = time.monotonic()

    async def read(call: Call) -> Json:
        claim = rig.cluster.calls("claim")[0]
        if call.arrived_at >= asked_at + claim.body.get("deadline_ms", 5_000) / 1000 + 0.5:
            rig.cluster.on("get", rig.cluster.answer)
            await rig.cluster.answer(claim)
        return await rig.cluster.answer(call)

    rig.cluster.on("claim", stall)
    rig.cluster.on("get", read)
    assert (await rig.client.ask(holder=holder)).get("error") == "unknown"


@rule(11)
async def lost_grant_is_found_and_released(rig: Rig) -> None:
    await lose_a_grant(rig, "a")
    assert "instance" in (await rig.call("release")).body, "this release can end another's grant"
    await eventually(lambda: not rig.cluster.table.grants)


@rule(19)
async def lost_grant_is_found_under_the_composed_holder(rig: Rig) -> None:
    await lose_a_grant(rig, "ju\u0308rgen")
    await rig.call("release")


@rule(12)
async def refusal_is_reported_with_its_code(rig: Rig) -> None:
    rig.cluster.table.occupy("job")
    response = await rig.client.ask()
    assert (response.get("error"), response.get("code")) == ("refused", "held")


@rule(12)
async def rejected_attempts_are_not_done(rig: Rig) -> None:
    rig.cluster.on("claim", fail("overloaded", retry_after_ms=600_000))
    assert (await rig.client.ask()).get("error") == "unavailable"


@rule(12)
async def refusal_after_an_unanswered_attempt_is_unknown(rig: Rig) -> None:
    first_attempts = {"closed": disconnect, "timeout": fail("unknown"), "new": fail("new_code")}
    for name, first in first_attempts.items():
        rig.cluster.table.occupy(name)
        rig.cluster.on("claim", first, rig.cluster.answer)
        assert (await rig.client.ask(name=name)).get("error") == "unknown"


@rule(12)
async def repeated_release_recognizes_its_own_effect(rig: Rig) -> None:
    rig.cluster.on("release", rig.cluster.lose_answer, rig.cluster.answer)
    await rig.client.release(await rig.client.take())
    assert len(rig.cluster.calls("release")) > 1, "the client reports success without an answer"


@rule(13, members=2)
async def stalled_attempt_goes_to_another_member(rig: Rig) -> None:
    rig.cluster.grant_fields = {"extend_after_ms": 200}
    rig.cluster.on("extend", stall)
    guard = await rig.client.take()
    await eventually(lambda: len({call.member for call in rig.cluster.calls("extend")}) == 2)
    assert await rig.client.is_held(guard)


def slowly(rig: Rig, seconds: float) -> Handler:
    async def handler(call: Call) -> Json:
        await asyncio.sleep(seconds)
        return await rig.cluster.answer(call)

    return handler


@rule(13, members=3)
async def slow_confirmation_counts(rig: Rig) -> None:
    async def from_the_queue(call: Call) -> Json:
        grant = (await rig.cluster.answer(call))["granted"]
        return {"granted": grant | {"confirmed": False, "hold_ms": 0, "extend_after_ms": 0}}

    rig.cluster.on("acquire", from_the_queue)
    rig.cluster.on("extend", slowly(rig, 9))
    assert await rig.client.is_held(await rig.client.take("acquire", ttl_ms=60_000))


@rule(13, members=3)
async def attempt_timeout_follows_the_response_times(rig: Rig) -> None:
    def has_waited_for_an_answer() -> bool:
        pairs = itertools.pairwise(rig.cluster.calls("extend"))
        return any(later.arrived_at - call.arrived_at >= 3.6 for call, later in pairs)

    rig.cluster.grant_fields = {"extend_after_ms": 200}
    rig.cluster.on("extend", slowly(rig, 3.6))
    guard = await rig.client.take()
    await eventually(has_waited_for_an_answer)
    assert await rig.client.is_held(guard)
