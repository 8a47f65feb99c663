"""Steps for the tests of jobs."""

from ..fake.cluster import Call, Handler, fail
from ..fake.table import Json
from .lapse import HOLD_MS
from .rig import Rig, sleep_after

#: The marker of the occurrence `k` of the job `job`.
MARKER = "job/for/k"
#: Makes the client extend often, so that it soon learns of a loss.
SHORT_BELIEF = {"hold_ms": HOLD_MS, "extend_after_ms": 200}


def job_is_done(remaining_ms: int) -> Handler:
    """Answers that another holder has finished the job, long before the call."""
    end = {"token": "7", "holder": "b", "why": "released", "ago_ms": 600_000, "remained_ms": 1}
    return fail("cooldown", remaining_ms=remaining_ms, end=end, revision="1")


def by_name(rig: Rig, handlers: dict[str, Handler]) -> Handler:
    """Passes a call to the handler of its lease. Calls for other leases get correct answers."""

    async def handler(call: Call) -> Json:
        return await handlers.get(call.name, rig.cluster.answer)(call)

    return handler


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
