"""An acquire that times out between two holders gets `no_leader` from a healthy member."""

import asyncio

import pytest
from rig.overlap import overlap

from .client import success
from .drivers import DRIVERS, Driver
from .fake.cluster import fail
from .rules.rig import RUNNING_MAX, TIME_LIMIT_SECONDS, start_rig

# Rust never resends an acquire after its timeout. It reports "unavailable", and keeps its link.
CASES = [driver.case() for driver in DRIVERS if driver.name in ("go", "java", "node", "python")]


@pytest.mark.parametrize("driver", CASES)
@overlap(RUNNING_MAX)
async def test_retry_is_prompt_and_keeps_the_member(driver: Driver) -> None:
    async with start_rig(driver.command, 2) as rig, asyncio.timeout(TIME_LIMIT_SECONDS):
        rig.cluster.on("claim", fail("held"))
        # The first pause would outlast the call.
        failures = [fail("no_leader", revision="1", retry_after_ms=ms) for ms in (600_000, 1)]
        rig.cluster.on("acquire", *failures, rig.cluster.answer)
        success(await rig.client.ask("acquire", timeout_ms=30_000))
        first, second, third = rig.cluster.calls("acquire")
        assert first.member == second.member == third.member
