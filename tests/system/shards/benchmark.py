"""Measures how shards move. No stage runs this file.

    tests/pytest tests/system/shards/benchmark.py -s -k 'events and python and raft'

It prints the medians of three runs, or of SHARDS_RUNS. Set TENURE_BIN to an optimized build.
"""

import contextlib
import os
import time
from collections import defaultdict
from statistics import median

import pytest
import tenure
from rig import Member, Tenure, cpu_of, new_folder, until

from . import events
from .fleet import LANGUAGES, POOL, Fleet, Options, prerequisites
from .judge import Figures

RUNS = int(os.environ.get("SHARDS_RUNS", "3"))
REST_SECONDS = 15

STORES = pytest.mark.parametrize("store", ["raft", "postgres"])
FLEETS = pytest.mark.parametrize(
    "languages",
    [
        pytest.param(
            chosen,
            id=chosen[0] if len(chosen) == 1 else "mixed",
            marks=prerequisites(chosen),
        )
        for chosen in (*((language,) for language in LANGUAGES), LANGUAGES)
    ],
)


def show(event: str, runs: list[Figures]) -> Figures:
    moves = round(median(run.moves for run in runs))
    idle = median(run.idle for run in runs)
    gap = median(run.longest_gap for run in runs)
    duration = median(run.duration for run in runs)
    print(f"\n{event}: {moves} moves {[run.moves for run in runs]}, idle {idle:.1f} s,", end=" ")
    print(f"longest gap {gap:.2f} s, even after {duration:.1f} s", end="")
    return Figures(moves, idle, gap, duration)


@STORES
@FLEETS
def test_events(languages: tuple[str, ...], store: str) -> None:
    """256 shards on four workers."""
    runs = defaultdict(list)
    for _ in range(RUNS):
        with contextlib.ExitStack() as stack:
            cluster = Tenure(stack, 3, on_postgres=store == "postgres")
            fleet = Fleet(stack, cluster, languages, Options())
            events.begin(fleet, 4)
            for event in (
                events.join,
                events.kill,
                events.replace_all,
                events.cut_off,
                events.kill_leader,
            ):
                runs[event.__name__].append(event(fleet))
    moves = {event: show(event, found).moves for event, found in runs.items()}
    goals = {"join": 54, "kill": 57, "replace_all": 440, "kill_leader": 0}
    assert not [event for event, goal in goals.items() if moves[event] > goal]


@STORES
@FLEETS
def test_large_join(languages: tuple[str, ...], store: str) -> None:
    """1,024 shards on 12 workers, and four join."""
    runs = []
    for _ in range(RUNS):
        with contextlib.ExitStack() as stack:
            cluster = Tenure(stack, 3, on_postgres=store == "postgres")
            fleet = Fleet(stack, cluster, languages, Options(count=1_024))
            events.begin(fleet, 12)
            runs.append(events.join(fleet, 4))
    assert show("large join", runs).moves <= 300


@STORES
@FLEETS
def test_change_of_the_count(languages: tuple[str, ...], store: str) -> None:
    """From 16 shards to 32 and back on three workers, beside a handover of all 16."""
    gaps = defaultdict(list)
    for _ in range(RUNS):
        with contextlib.ExitStack() as stack:
            cluster = Tenure(stack, 3, on_postgres=store == "postgres")
            fleet = Fleet(stack, cluster, languages, Options(count=16))
            events.begin(fleet, 3)
            for count in (32, 16):
                gaps[f"change to {count}"].append(events.change_count(fleet, count))
            gaps["handover"].append(events.hand_over_all(fleet))
    for event, found in gaps.items():
        print(f"\n{event}: longest gap {median(found):.2f} s", end="")


def test_cost_at_rest(stack: contextlib.ExitStack) -> None:
    """1,024 shards on 100 workers."""
    cluster = Tenure(stack, 3)

    def percent_of_a_core() -> float:
        before = sum(cpu_of(member.pid) for member in cluster.members)
        time.sleep(REST_SECONDS)
        return (sum(cpu_of(member.pid) for member in cluster.members) - before) / REST_SECONDS * 100

    idle = percent_of_a_core()
    fleet = Fleet(stack, cluster, ["python"], Options(count=1_024))
    for _ in range(100):
        fleet.await_waiter(fleet.start())
    fleet.settle()
    since = time.time()
    used = median(percent_of_a_core() for _ in range(RUNS))
    print(f"\nthe members use {used:.1f} % of a core, and {idle:.1f} % without {POOL}")
    assert not [term for term in fleet.terms() if term.start > since]


def test_idle_service(stack: contextlib.ExitStack) -> None:
    """A Python service in this process, with 256 shards and a call in each second."""
    member = Member(stack, new_folder(stack, in_memory=True), ["--dev", "--data=data"])
    member.start()
    service = tenure.Service("billing", endpoints=member.address)
    calls: list[int] = []
    service.shards("outbox", count=256, every=1)(lambda shard: calls.append(shard.slot))
    with service:
        until("all shards", lambda: len(set(calls)) == 256)
        calls.clear()
        before = time.process_time()
        time.sleep(REST_SECONDS)
        used = (time.process_time() - before) / REST_SECONDS * 100
    print(f"\nthe service uses {used:.1f} % of a core, for {len(calls)} calls")
    assert len(set(calls)) == 256
