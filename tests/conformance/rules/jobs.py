"""Steps for the tests of jobs: those that run once a period, and named occurrences."""

import asyncio
import itertools
from typing import Any

from rig import eventually

from ..client import success
from ..fake.cluster import Call, Handler, disconnect, fail
from ..fake.table import Json
from .lapse import HOLD_MS
from .rig import Rig, sleep_after

#: The marker of the occurrence `k` of the job `job`.
MARKER = "job/for/k"
#: The first cluster version with `plan`, `may_start` and `report_attempt`.
RECORDS_VERSION = 12
#: Makes the client extend often, so that it soon learns of a loss.
SHORT_BELIEF = {"hold_ms": HOLD_MS, "extend_after_ms": 200}


def job_is_done(remaining_ms: int, ago_ms: int = 600_000) -> Handler:
    """Answers that another holder has finished the job: by default, long before the call."""
    end = {"token": "7", "holder": "b", "why": "released", "ago_ms": ago_ms, "remained_ms": 1}
    return fail("cooldown", remaining_ms=remaining_ms, end=end, revision="1")


def by_name(rig: Rig, handlers: dict[str, Handler]) -> Handler:
    """Passes a call to the handler of its lease. Calls for other leases get correct answers."""

    async def handler(call: Call) -> Json:
        return await handlers.get(call.name, rig.cluster.answer)(call)

    return handler


def on_reports(rig: Rig, handler: Handler) -> None:
    """Handles the reports of all cluster versions."""
    for verb in ("report", "report_attempt"):
        rig.cluster.on(verb, handler)


def answer_after_a_loss(rig: Rig, name: str) -> Handler:
    """Executes a call, and expires the lease `name`. Answers when the belief in it must be over.

    Set `SHORT_BELIEF` first. Only the first call expires the lease, and its retries wait as long.
    """
    calls: list[Call] = []

    async def handler(call: Call) -> Json:
        reply = await rig.cluster.answer(call)
        if not calls:
            rig.cluster.table.end(name, "expired")
        calls.append(call)
        await sleep_after(calls[0], HOLD_MS)
        return reply

    return handler


async def expect_release_after_an_outage(rig: Rig, lease: str, op: str, **fields: Any) -> None:
    """The cluster is down from the job's end until long after `safe_until`, and keeps the grant."""
    cluster = rig.cluster
    cluster.grant_fields = SHORT_BELIEF
    guard = await rig.client.take(op, **fields)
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
    assert lease in cluster.table.cooldowns, "the job will run again"
    await eventually(lambda: not cluster.table.grants)
