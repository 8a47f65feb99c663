"""Rule 27: a report never changes the result of its run."""

import asyncio

from rig import eventually

from ..client import success
from ..fake.cluster import Handler, fail, stall
from .jobs import by_name
from .rig import Rig, rule


async def run_jobs(rig: Rig, reports: dict[str, Handler]) -> None:
    """Runs one job for each handler of reports. Each job must succeed, and be recorded as done."""

    async def run(name: str) -> None:
        await rig.client.release(await rig.client.take("occurrence", name=name, key="k"))

    rig.cluster.on("report_attempt", by_name(rig, reports))
    await asyncio.gather(*map(run, reports))
    await eventually(lambda: not rig.cluster.table.grants)
    assert rig.cluster.table.cooldowns.keys() == {f"{name}/for/k" for name in reports}


@rule(27, needs="occurrence")
async def failed_report_changes_nothing(rig: Rig) -> None:
    codes = ("forbidden", "lost", "no_leader", "unknown")
    await run_jobs(rig, {code: fail(code) for code in codes})
    await eventually(lambda: rig.client.logged)
    guard = await rig.client.take("occurrence", name="forbidden", key="failing")
    success(await rig.client.send("fail", guard=guard.id))
    await eventually(lambda: not rig.cluster.table.grants)
    assert "forbidden/for/failing" not in rig.cluster.table.cooldowns


@rule(27, needs="occurrence")
async def unanswered_report_is_given_up(rig: Rig) -> None:
    await run_jobs(rig, {"job": stall})


@rule(27, needs="occurrence")
async def unanswered_report_of_a_failure_keeps_no_lease(rig: Rig) -> None:
    guard = await rig.client.take("occurrence", key="k")
    rig.cluster.on("report_attempt", stall)
    success(await rig.client.send("fail", guard=guard.id))
    await eventually(lambda: not rig.cluster.table.grants)
    assert not rig.cluster.table.cooldowns


@rule(27, needs="occurrence")
async def accepted_report_causes_no_warning(rig: Rig) -> None:
    await run_jobs(rig, {"accepted": rig.cluster.answer})
    assert not rig.client.logged
