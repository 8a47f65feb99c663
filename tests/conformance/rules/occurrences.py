"""Rules 24 and 25: the key of an occurrence, and the two leases under which its job runs."""
# promise:one-run

import asyncio
import json
from pathlib import Path

from rig import eventually

from ..client import success
from ..fake.cluster import Call, disconnect
from ..fake.table import Json
from .direct import use_version
from .jobs import (
    MARKER,
    RECORDS_VERSION,
    SHORT_BELIEF,
    answer_after_a_loss,
    by_name,
    expect_release_after_an_outage,
    job_is_done,
    on_reports,
)
from .lapse import HOLD_MS
from .rig import Rig, rule

VECTORS = json.loads((Path(__file__).parents[1] / "occurrences.json").read_text())


@rule(24, needs="each")
async def keys_match_the_vectors(rig: Rig) -> None:
    for zone in sorted({vector["tz"] for vector in VECTORS}):
        client = await rig.new_client(TZ=zone)
        for vector in (vector for vector in VECTORS if vector["tz"] == zone):
            response = client.send("occurrence_key", each=vector["unit"], unix_ms=vector["unix_ms"])
            assert success(await response)["key"] == vector["key"], vector


@rule(25, needs="occurrence")
async def unfit_cluster_starts_no_occurrence(rig: Rig) -> None:
    table = rig.cluster.table
    await use_version(rig, 2)
    assert "error" in await rig.client.ask("occurrence", key="k"), "the job started"
    rig.cluster.version = 3
    table.cooldown_ms_max = 60_000
    remembers: list[Json] = [{}, {"remember_ms": 60_001}]
    for remember in remembers:
        response = await rig.client.ask("occurrence", key="k", **remember)
        assert (response.get("error"), response.get("code")) == ("refused", "bad_ttl"), response
        await eventually(lambda: not table.grants)
    assert not table.cooldowns
    await rig.client.release(await rig.client.take("occurrence", key="k", remember_ms=60_000))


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
    response = rig.client.ask("occurrence", key="k")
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
    on_reports(rig, done_by_another_holder)
    response = await rig.client.ask("occurrence", key="k")
    assert response.get("done") is True, response
    await eventually(lambda: not rig.cluster.table.grants)


@rule(25, needs="reasons")
async def marker_is_checked_after_report_attempt(rig: Rig) -> None:
    await use_version(rig, RECORDS_VERSION)
    await job_does_not_start_under_a_lost_marker(rig)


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
    on_reports(rig, slowly)
    success(await rig.client.send(op, guard=guard.id))
    await eventually(lambda: not rig.cluster.table.grants)
    # A slow attempt may be repeated.
    return list(dict.fromkeys(steps))


def in_turn(*calls: str) -> list[str]:
    return [f"{edge} {call}" for call in calls for edge in ("begin", "end")]


@rule(25, needs="occurrence")
async def marker_is_released_before_the_report_and_the_name(rig: Rig) -> None:
    steps = await steps_of_the_end(rig, "release")
    assert steps == in_turn(f"release {MARKER}", "report job", "release job"), steps


@rule(25, needs="reasons")
async def only_a_failure_is_reported_before_the_releases(rig: Rig) -> None:
    await use_version(rig, RECORDS_VERSION)
    steps = await steps_of_the_end(rig, "fail")
    assert steps[:2] == in_turn("report_attempt job"), steps
    steps = await steps_of_the_end(rig, "release")
    assert steps == in_turn(f"release {MARKER}", "report_attempt job", "release job"), steps


@rule(25, needs="occurrence")
async def release_of_a_marker_outlasts_the_belief(rig: Rig) -> None:
    await expect_release_after_an_outage(rig, MARKER, "occurrence", key="k")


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
