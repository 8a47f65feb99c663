"""Rule 25: the two leases under which the job of an occurrence runs."""
# promise:one-run

import asyncio
import itertools

from rig import eventually

from ..client import success
from ..fake.cluster import Call, disconnect, fail
from ..fake.table import Json
from .jobs import MARKER, SHORT_BELIEF, answer_after_a_loss, by_name, job_is_done
from .lapse import HOLD_MS
from .rig import Rig, rule, sleep_after


@rule(25, needs="occurrence")
async def remember_above_the_limit_starts_no_job(rig: Rig) -> None:
    table = rig.cluster.table
    cases: list[tuple[int, Json]] = [(0, {}), (60_000, {}), (60_000, {"remember_ms": 60_001})]
    for limit_ms, remember in cases:
        table.cooldown_ms_max = limit_ms
        response = await rig.client.ask("occurrence", key="k", **remember)
        assert (response.get("error"), response.get("code")) == ("refused", "bad_ttl"), response
        await eventually(lambda: not table.grants)
    assert not table.cooldowns
    await rig.client.release(await rig.client.take("occurrence", key="k", remember_ms=60_000))


@rule(25, needs="occurrence")
async def job_starts_although_reads_are_rejected_for_a_while(rig: Rig) -> None:
    rig.cluster.on("get", fail("overloaded", retry_after_ms=500))
    response = rig.client.ask("occurrence", key="k")
    # The overload outlasts the usual deadline of a call.
    await sleep_after(await rig.call("get"), 5_500)
    rig.cluster.on("get", rig.cluster.answer)
    success(await response)


@rule(25, needs="occurrence")
async def end_of_a_markers_cooldown_is_not_awaited(rig: Rig) -> None:
    rig.cluster.on("acquire", job_is_done(100), rig.cluster.answer)
    response = await rig.client.ask("occurrence", key="k")
    assert (response.get("done"), response.get("done_by")) == (True, "b"), response


@rule(25, needs="occurrence")
async def marker_that_is_lost_during_the_wait_is_acquired_again(rig: Rig) -> None:
    table = rig.cluster.table
    rig.cluster.grant_fields = SHORT_BELIEF
    table.occupy("job")
    response = rig.client.ask("occurrence", key="k", stop_margin_ms=0)
    await eventually(lambda: rig.cluster.calls("acquire", "job"))
    table.end(MARKER, "expired")
    await asyncio.sleep(HOLD_MS * 1.01 / 1_000)
    table.end("job", "released")
    started = success(await response)
    assert MARKER in table.grants, "the job runs without its marker"
    assert started["token"] == table.grants["job"].token
    success(await rig.client.send("release", guard=started["id"]))
    assert list(table.cooldowns) == [MARKER]


@rule(25, needs="occurrence")
async def job_does_not_start_under_a_lost_marker(rig: Rig) -> None:
    rig.cluster.grant_fields = SHORT_BELIEF
    lose_marker = answer_after_a_loss(rig, MARKER)

    async def done_by_another_holder(call: Call) -> Json:
        rig.cluster.on("acquire", by_name(rig, {MARKER: job_is_done(60_000)}))
        return await lose_marker(call)

    # The report is the last step before the job.
    rig.cluster.on("report_attempt", done_by_another_holder)
    response = await rig.client.ask("occurrence", key="k", stop_margin_ms=0)
    assert response.get("done") is True, response
    await eventually(lambda: not rig.cluster.table.grants)


async def steps_of_the_end(rig: Rig, op: str) -> list[str]:
    """Ends a job with `op`, and lists when each release and report begins and ends."""
    steps: list[str] = []

    async def slowly(call: Call) -> Json:
        steps.append(f"begin {call.verb} {call.name}")
        await asyncio.sleep(0.2)
        steps.append(f"end {call.verb} {call.name}")
        return await rig.cluster.answer(call)

    guard = await rig.client.take("occurrence", key="k")
    rig.cluster.on("release", slowly)
    rig.cluster.on("report_attempt", slowly)
    success(await rig.client.send(op, guard=guard.id))
    await eventually(lambda: not rig.cluster.table.grants)
    # A slow attempt may be repeated.
    return list(dict.fromkeys(steps))


def in_turn(*calls: str) -> list[str]:
    return [f"{edge} {call}" for call in calls for edge in ("begin", "end")]


@rule(25, needs="occurrence")
async def marker_is_released_before_the_report_and_the_name(rig: Rig) -> None:
    steps = await steps_of_the_end(rig, "release")
    assert steps == in_turn(f"release {MARKER}", "report_attempt job", "release job"), steps


@rule(25, needs="occurrence")
async def failure_is_reported_before_the_releases(rig: Rig) -> None:
    steps = await steps_of_the_end(rig, "fail")
    assert steps[:2] == in_turn("report_attempt job"), steps


@rule(25, needs="occurrence")
async def repeated_release_keeps_the_cooldown(rig: Rig) -> None:
    guard = await rig.client.take("occurrence", key="k")
    rig.cluster.on("release", disconnect)
    rig.client.send("release", guard=guard.id)
    # The outage outlasts the usual deadline of a call.
    await sleep_after(await rig.call("release"), 5_500)
    rig.cluster.on("release", rig.cluster.answer)
    await eventually(lambda: not rig.cluster.table.grants)
    assert MARKER in rig.cluster.table.cooldowns, "the job will run again"


@rule(25, needs="occurrence")
async def release_of_a_marker_outlasts_the_belief(rig: Rig) -> None:
    """The cluster is down from the job's end until long after `safe_until`, and keeps the grant."""
    cluster = rig.cluster
    cluster.grant_fields = SHORT_BELIEF
    guard = await rig.client.take("occurrence", key="k", stop_margin_ms=0)
    verbs = ("hello", "extend", "release", "get")
    for verb in verbs:
        cluster.on(verb, disconnect)
    response = rig.client.send("release", guard=guard.id)
    # The outage also outlasts the usual deadline of a call, and lets a back-off grow.
    await asyncio.sleep(7)
    skipped = {verb: len(cluster.calls(verb)) for verb in ("hello", "release")}

    def pauses() -> list[float]:
        calls = (call for verb, count in skipped.items() for call in cluster.calls(verb)[count:])
        times = sorted(call.arrived_at for call in calls)
        # Calls that arrive together belong to one round of attempts.
        return [b - a for a, b in itertools.pairwise(times) if b - a > 0.05]

    await eventually(lambda: len(pauses()) >= 3 or response.done())
    assert not response.done(), f"the client gave up: {response.result()}"
    assert min(pauses()) < 1.5, f"the grant could expire between two attempts: {pauses()}"
    for verb in verbs:
        cluster.on(verb, cluster.answer)
    success(await response)
    assert MARKER in cluster.table.cooldowns, "the job will run again"
    await eventually(lambda: not cluster.table.grants)


@rule(25, needs="occurrence")
async def success_that_is_not_recorded_is_an_error(rig: Rig) -> None:
    table = rig.cluster.table
    for lost_attempts in ([], [disconnect]):
        table.cooldown_ms_max = None
        guard = await rig.client.take("occurrence", key="k")
        table.cooldown_ms_max = 1_000
        rig.cluster.on("release", *lost_attempts, rig.cluster.answer)
        assert "error" in await rig.client.send("release", guard=guard.id), "the limit was lowered"
        await eventually(lambda: not table.grants)
    table.cooldown_ms_max = None
    guard = await rig.client.take("occurrence", key="k")
    table.end(MARKER, "expired")
    assert "error" in await rig.client.send("release", guard=guard.id), "the marker has expired"
    await eventually(lambda: not table.grants)
