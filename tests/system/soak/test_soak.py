"""Under steady churn, the memory, descriptors and disk of both stores stop growing.

The soak runs only with `--minutes`. Below 120, it plays the rounds of two hours faster.
"""

import asyncio
import contextlib
from pathlib import Path

import pytest

from .judge import trends
from .soak import SAMPLE_ROUNDS, STORES, Soak

ROUNDS_A_MINUTE = 30
ROUNDS_MIN = 120 * ROUNDS_A_MINUTE
#: In a shorter soak, keyspaces would come faster than the leader reclaims them.
MINUTES_MIN = 40


@pytest.mark.slow
@pytest.mark.parametrize("store", STORES)
def test_workload_is_served(stack: contextlib.ExitStack, store: str, tmp_path: Path) -> None:
    soak = Soak(stack, store, tmp_path)
    asyncio.run(soak.run(rounds=4 * SAMPLE_ROUNDS, seconds=0))
    assert not soak.interruptions
    assert soak.unfilled == {"events", "keys"}
    assert all(trend.fourth_quarter > 0 for trend in trends(soak.samples))
    assert len((tmp_path / f"{store}.jsonl").read_text().splitlines()) == 4


def test_resources_are_level(
    stack: contextlib.ExitStack, pytestconfig: pytest.Config, capsys: pytest.CaptureFixture[str]
) -> None:
    minutes = pytestconfig.getoption("minutes")
    assert minutes >= MINUTES_MIN, f"--minutes is {minutes}: use at least {MINUTES_MIN}"
    rounds = max(minutes * ROUNDS_A_MINUTE, ROUNDS_MIN)
    soaks = [Soak(stack, store, pytestconfig.getoption("samples")) for store in STORES]

    async def run_all() -> None:
        await asyncio.gather(*(soak.run(rounds, minutes * 60) for soak in soaks))

    asyncio.run(run_all())
    with capsys.disabled():
        for soak in soaks:
            print(f"\n{soak.store:22} {'3rd quarter':>13} {'4th quarter':>13}")
            print(*trends(soak.samples), sep="\n")
            print(f"interrupted activities: {soak.interruptions.total()} in {rounds} rounds")
    for soak in soaks:
        # A cluster that does nothing would be level too.
        assert soak.interruptions.total() <= rounds // 100, soak.cluster.logs()
        assert not soak.unfilled, soak.store
        assert [trend for trend in trends(soak.samples) if not trend.is_level] == [], soak.store
