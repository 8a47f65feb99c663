"""Rule 26: a job that may start only once, and only after its marker's cooldown is certain."""
# promise:one-run

from rig import eventually

from ..client import success
from ..fake.cluster import Call, Disconnect, Handler, fail
from ..fake.table import Json
from .jobs import MARKER, SHORT_BELIEF, answer_after_a_loss, by_name
from .rig import Rig, rule, sleep_after


async def expect_no_start(rig: Rig, *releases: Handler, **fields: int) -> None:
    """Passes the marker's releases to the handlers in turn. The call must fail, and free `job`."""
    rig.cluster.on("release", *(by_name(rig, {MARKER: handler}) for handler in releases))
    response = await rig.client.ask("occurrence", key="k", at_most_once=True, **fields)
    assert "error" in response, "the job started"
    assert not response.get("done"), "the caller takes a job that never ran for done"
    assert rig.cluster.calls("release", MARKER), f"the call failed too early: {response}"
    await eventually(lambda: "job" not in rig.cluster.table.grants)


def end_marker_silently(rig: Rig, why: str) -> Handler:
    """Ends the marker's grant without a cooldown, and loses the release."""

    async def handler(_: Call) -> Json:
        rig.cluster.table.end(MARKER, why)
        raise Disconnect

    return handler


@rule(26, needs="occurrence")
async def unknown_release_starts_no_job(rig: Rig) -> None:
    # The client may retry for as long as the cooldown would last.
    await expect_no_start(rig, fail("unknown"), remember_ms=2_000)


@rule(26, needs="occurrence")
async def marker_that_ended_without_a_cooldown_starts_no_job(rig: Rig) -> None:
    # An operator's plain release looks like the client's own, except in a `get`.
    for why in ("released", "expired"):
        await expect_no_start(rig, end_marker_silently(rig, why), rig.cluster.answer)


@rule(26, needs="occurrence")
async def acknowledged_release_without_a_cooldown_starts_no_job(rig: Rig) -> None:
    # If a revoke has named an heir, the release succeeds and starts no cooldown.
    async def ignore_the_cooldown(call: Call) -> Json:
        return rig.cluster.table.apply("release", call.body | {"cooldown_ms": 0})

    await expect_no_start(rig, ignore_the_cooldown)


@rule(26, needs="occurrence")
async def marked_job_starts_although_its_timeout_has_passed(rig: Rig) -> None:
    async def reject_reads(call: Call) -> Json:
        rig.cluster.on("get", fail("overloaded", retry_after_ms=500))
        return await rig.cluster.answer(call)

    rig.cluster.on("release", reject_reads, rig.cluster.answer)
    response = rig.client.ask("occurrence", key="k", at_most_once=True, timeout_ms=0)
    # The overload outlasts the usual deadline of a call. No other caller can run the job now.
    await sleep_after(await rig.call("release"), 6_000)
    rig.cluster.on("get", rig.cluster.answer)
    success(await response)


@rule(26, needs="occurrence")
async def refused_cooldown_starts_no_job(rig: Rig) -> None:
    async def lower_the_limit(call: Call) -> Json:
        rig.cluster.table.cooldown_ms_max = 1_000
        return await rig.cluster.answer(call)

    await expect_no_start(rig, lower_the_limit)
    await eventually(lambda: not rig.cluster.table.grants)


@rule(26, needs="occurrence")
async def name_that_is_lost_during_the_release_starts_no_job(rig: Rig) -> None:
    rig.cluster.grant_fields = SHORT_BELIEF
    await expect_no_start(rig, answer_after_a_loss(rig, "job"), stop_margin_ms=0)


@rule(26, needs="occurrence")
async def job_starts_if_a_retry_proves_the_cooldown(rig: Rig) -> None:
    rig.cluster.on("release", rig.cluster.lose_answer, rig.cluster.answer)
    success(await rig.client.ask("occurrence", key="k", at_most_once=True))
    assert MARKER in rig.cluster.table.cooldowns
