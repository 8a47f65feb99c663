"""Measures the list of problems and the webhook. No stage runs this file.

    tests/pytest tests/system/problems/benchmark.py -s -q

Set TENURE_BIN to an optimized build. The floor of a list is a list of as many leases.
"""

import time
from collections.abc import Callable
from statistics import median

import pytest
from rig import cpu_of, until

from .scene import NO_DELAYS, new_scene

IDLE_SECONDS = 5


def milliseconds(call: Callable[[], object]) -> float:
    times = []
    for _ in range(9):
        began = time.perf_counter()
        call()
        times.append(time.perf_counter() - began)
    return median(times) * 1e3


@pytest.mark.parametrize("store", ["raft", "postgres"])
@pytest.mark.parametrize("count", [90, 900])
def test_failed_jobs(store: str, count: int) -> None:
    with new_scene(3, NO_DELAYS, on_postgres=store == "postgres") as scene:

        def idle_percent() -> float:
            before = sum(cpu_of(member.pid) for member in scene.cluster.members)
            time.sleep(IDLE_SECONDS)
            after = sum(cpu_of(member.pid) for member in scene.cluster.members)
            return (after - before) / IDLE_SECONDS * 100

        def reported() -> int:
            counts = (it["counts"].get("started", {}) for it in scene.webhook.messages)
            return sum(it.get("job_out_of_attempts", 0) for it in counts)

        for number in range(count):
            scene.claim(f"held/{number}")
        healthy = idle_percent()
        for number in range(count):
            scene.fail(f"nightly/{number}", reason="the disk is full")
        began = time.perf_counter()
        until("the messages", lambda: reported() == count)
        delay = time.perf_counter() - began
        rows = {
            "GET": [
                milliseconds(lambda: scene.ask("/v1/problems?limit=1000")),
                milliseconds(lambda: scene.ask("/v1/leases?prefix=held/&limit=1000")),
            ],
            "command": [
                milliseconds(lambda: scene.tenure("problems")),
                milliseconds(lambda: scene.tenure("list", "--prefix=held/").check_returncode()),
            ],
        }
        print(f"\n{store}, {count} problems: the last message takes {delay:.1f} s.", end=" ")
        print(f"The idle members use {idle_percent():.1f} % of a core, and {healthy:.1f} before")
        for label, (ours, floor) in rows.items():
            print(f"{label}: {ours:.1f} ms for the problems, {floor:.1f} ms for the leases")
