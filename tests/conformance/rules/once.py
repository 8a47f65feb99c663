"""Rule 20: jobs that run once a period."""
# promise:once-a-period

import asyncio
import time

from rig import eventually

from ..client import success
from ..fake.cluster import Call, disconnect, fail
from ..fake.table import Json
from .jobs import expect_release_after_an_outage, job_is_done
from .rig import Rig, rule, sleep_after

PERIOD_MS = 1_000_000


@rule(20, needs="once")
async def cooldown_counts_from_the_start_of_the_job(rig: Rig) -> None:
    asked_at = time.monotonic()
    guard = await rig.client.take("once", period_ms=PERIOD_MS)
    await asyncio.sleep(2)
    await rig.client.release(guard)
    release = await rig.call("release")
    subtracted = (0.9 * PERIOD_MS - release.body["cooldown_ms"]) / 1000
    assert 1.5 < subtracted < 1.1 * (release.arrived_at - asked_at)


@rule(20, needs="once")
async def repeated_release_keeps_the_cooldown(rig: Rig) -> None:
    guard = await rig.client.take("once", period_ms=PERIOD_MS)
    rig.cluster.on("release", disconnect)
    rig.client.send("release", guard=guard.id)
    # The outage outlasts the usual deadline of a call.
    await sleep_after(await rig.call("release"), 5_500)
    rig.cluster.on("release", rig.cluster.answer)
    await eventually(lambda: not rig.cluster.table.grants)
    assert rig.cluster.calls("release")[-1].body.get("cooldown_ms"), "the job will run again"


@rule(20, needs="once")
async def old_cluster_is_detected_before_the_job(rig: Rig) -> None:
    rig.cluster.version = 2
    assert "error" in await rig.client.ask("once", period_ms=PERIOD_MS), "the job started"
    await rig.client.take(name="plain")


@rule(20, needs="once")
async def only_a_short_cooldown_is_awaited(rig: Rig) -> None:
    rig.cluster.on("acquire", job_is_done(PERIOD_MS // 10 + 1_000))
    assert (await rig.client.ask("once", period_ms=PERIOD_MS)).get("code") == "cooldown"
    rig.cluster.on("acquire", job_is_done(500), rig.cluster.answer)
    await rig.client.take("once", period_ms=PERIOD_MS)


@rule(20, needs="once")
async def period_above_the_limit_starts_no_job(rig: Rig) -> None:
    for limit_ms in (PERIOD_MS - 1, 0):
        rig.cluster.table.cooldown_ms_max = limit_ms
        response = await rig.client.ask("once", period_ms=PERIOD_MS)
        assert (response.get("error"), response.get("code")) == ("refused", "bad_ttl"), response
        await eventually(lambda: not rig.cluster.table.grants)
    assert not any(call.body.get("cooldown_ms") for call in rig.cluster.calls("release"))
    rig.cluster.table.cooldown_ms_max = PERIOD_MS
    await rig.client.release(await rig.client.take("once", period_ms=PERIOD_MS))


@rule(20, needs="once")
async def job_starts_although_reads_are_rejected_for_a_while(rig: Rig) -> None:
    rig.cluster.on("get", fail("overloaded", retry_after_ms=500))
    response = rig.client.ask("once", period_ms=PERIOD_MS)
    # The overload outlasts the usual deadline of a call.
    await sleep_after(await rig.call("get"), 5_500)
    rig.cluster.on("get", rig.cluster.answer)
    success(await response)


@rule(20, needs="once")
async def refused_cooldown_is_reported_and_frees_the_lease(rig: Rig) -> None:
    for lost_attempts in ([], [disconnect]):
        rig.cluster.table.cooldown_ms_max = None
        guard = await rig.client.take("once", period_ms=PERIOD_MS)
        rig.cluster.table.cooldown_ms_max = 1_000
        rig.cluster.on("release", *lost_attempts, rig.cluster.answer)
        assert "error" in await rig.client.send("release", guard=guard.id), "no error is reported"
        await eventually(lambda: not rig.cluster.table.grants)


@rule(20, needs="once")
async def waiter_is_done_however_short_the_cooldown(rig: Rig) -> None:
    async def done_during_the_wait(call: Call) -> Json:
        await asyncio.sleep(1)
        return await job_is_done(500, ago_ms=300)(call)

    rig.cluster.on("acquire", done_during_the_wait, rig.cluster.answer)
    response = await rig.client.ask("once", period_ms=PERIOD_MS)
    assert response.get("code") == "cooldown", "the waiter repeats the job"


@rule(20, needs="once")
async def job_longer_than_its_period_leaves_a_cooldown(rig: Rig) -> None:
    period_ms = 6_000
    guard = await rig.client.take("once", period_ms=period_ms)
    await asyncio.sleep(period_ms / 1_000)
    await rig.client.release(guard)
    assert rig.cluster.table.cooldowns.get("job", 0) >= period_ms // 10


@rule(20, needs="once")
async def release_with_a_cooldown_outlasts_the_belief(rig: Rig) -> None:
    await expect_release_after_an_outage(rig, "job", "once", period_ms=PERIOD_MS)
