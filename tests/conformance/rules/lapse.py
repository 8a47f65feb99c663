"""Steps for the tests in which a belief must end by the client's own clock."""

from ..client import Guard
from ..fake.cluster import stall
from .rig import Rig, sleep_after

HOLD_MS = 4_000


async def take_lapsing_grant(rig: Rig) -> Guard:
    """Claims a grant that lasts for HOLD_MS, because no extend is answered."""
    rig.cluster.grant_fields = {"hold_ms": HOLD_MS, "extend_after_ms": 200}
    rig.cluster.on("extend", stall)
    return await rig.client.take()


async def expect_lapse(rig: Rig, guard: Guard) -> None:
    await sleep_after(rig.cluster.calls("claim")[-1], HOLD_MS)
    assert not await rig.client.is_held(guard), "the client believes after safe_until"
