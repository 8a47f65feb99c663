"""Tests the clients' schedules with real servers. The tests are in `schedules/`."""

import asyncio

import pytest
from rig.overlap import overlap

from .drivers import DRIVERS, Driver
from .schedules import fleet as scenarios

CASES = [
    driver.case(test, marks=[pytest.mark.slow] if test.is_slow else None)
    for test in scenarios.TESTS
    for driver in DRIVERS
    if driver.name not in test.except_for
]


@overlap(scenarios.RUNNING_MAX)
@pytest.mark.parametrize(("driver", "test"), CASES)
async def test_schedule(driver: Driver, test: scenarios.Test) -> None:
    async with test.fleet(driver) as fleet:
        await asyncio.wait_for(test.body(fleet), scenarios.TIME_LIMIT_SECONDS)
