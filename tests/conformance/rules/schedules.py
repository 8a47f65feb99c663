"""Rules 25 and 27 for a schedule, with answers that a real member gives only rarely."""

from typing import Any

from rig import eventually

from ..capabilities.trial import until
from ..client import LONG_TTL_MS, Request
from ..fake.cluster import Call, Handler, disconnect, fail
from ..fake.table import Json
from .jobs import MARKER
from .rig import Rig, rule

IDLE_PLAN = {
    "cron": "0 3 * * *",
    "zone": "UTC",
    "next": [],
    "remember_ms": LONG_TTL_MS,
    "timeout_ms": LONG_TTL_MS,
    "wait_ms": 100,
    "after_ms": 1,
    "warnings": [],
    "register": False,
}


def verdict(word: str) -> Handler:
    async def handler(_: Call) -> Json:
        return {"verdict": {"verdict": word, "wait_ms": 0, "message": ""}}

    return handler


async def offer(rig: Rig, plan_fields: Json, **options: Any) -> Request:
    """Starts a schedule, whose first plan offers the occurrence `k`."""

    async def plan(call: Call) -> Json:
        due = {} if call.body.get("after_ms") else {"due": {"key": "k", "scheduled_at_ms": 1}}
        return {"plan": IDLE_PLAN | plan_fields | due}

    rig.cluster.on("plan", plan)
    return rig.client.request("schedule", name="job", cron="@daily", ttl_ms=LONG_TTL_MS, **options)


async def expect_no_run(rig: Rig, schedule: Request) -> None:
    def count_later_plans() -> int:
        return sum(bool(call.body.get("after_ms")) for call in rig.cluster.calls("plan"))

    await until(lambda: schedule.events or count_later_plans() >= 3, schedule)
    assert not schedule.events, "the job has started"
    assert not rig.cluster.calls("report_attempt")
    assert not rig.cluster.table.cooldowns


@rule(25, needs="schedule")
async def unknown_verdict_neither_starts_nor_marks_a_run(rig: Rig) -> None:
    rig.cluster.on("may_start", verdict("from_a_later_version"))
    await expect_no_run(rig, await offer(rig, {}, at_most_once=True))
    await eventually(lambda: not rig.cluster.table.grants)
    assert not rig.client.logged


@rule(25, needs="schedule")
async def run_does_not_start_without_a_verdict(rig: Rig) -> None:
    rig.cluster.on("may_start", disconnect, fail("overloaded"))
    await expect_no_run(rig, await offer(rig, {}))
    assert len(rig.cluster.calls("may_start")) > 2, "the read was not repeated"
    await eventually(lambda: not rig.cluster.table.grants)
    await eventually(lambda: rig.client.logged)


@rule(25, needs="schedule")
async def wait_for_another_replicas_run_is_no_failure(rig: Rig) -> None:
    rig.cluster.table.occupy(MARKER)
    await expect_no_run(rig, await offer(rig, {"timeout_ms": 5_000}))
    assert not rig.client.logged


@rule(27, needs="schedule")
async def failed_registration_stops_no_run_and_is_logged_once(rig: Rig) -> None:
    rig.cluster.on("register_job", fail("forbidden"))
    rig.cluster.on("may_start", verdict("start"))
    schedule = await offer(rig, {"register": True})
    await until(lambda: schedule.events, schedule)
    await rig.client.send("finish", token=schedule.events[0]["run"]["token"])
    await rig.call("plan", 4)
    assert len([line for line in rig.client.logged if "says forbidden" in line]) == 1
