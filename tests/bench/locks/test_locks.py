"""Runs each worker of the benchmark briefly."""

import contextlib
import sys
from dataclasses import replace
from pathlib import Path

import pytest
from rig import PROXIES, TENURE_BIN, run

from .rounds import CASES, Load
from .servers import SYSTEMS, Placement, Servers, start_tenure
from .workers import HERE, LANGUAGES

SECONDS = 0.5
PREPARE = {name: pytest.mark.prepare(call=each.prepare) for name, each in LANGUAGES.items()}
ALL = [pytest.param(name, marks=mark) for name, mark in PREPARE.items()]
LIBRARIES = [each for each in ALL if each.values != ("command",)]


@pytest.mark.exclusive  # Ticks add entries, so the cycles need a certain rate.
@pytest.mark.parametrize(
    ("language", "case"),
    [
        pytest.param(name, case, marks=mark)
        for name, mark in PREPARE.items()
        for case in ("one", "pool")
        if name != "command" and CASES[case].fits(LANGUAGES[name])
    ],
)
def test_cycle_takes_two_entries(stack: contextlib.ExitStack, language: str, case: str) -> None:
    load = Load(stack, LANGUAGES[language], start_tenure(stack, Placement()), CASES[case])
    load.run_round(SECONDS)
    cycles = entries = 0
    while cycles < 40:
        result = load.run_round(SECONDS)
        cycles += result.count()
        entries += result.entries
    assert entries / cycles == pytest.approx(2, abs=0.25)


@pytest.mark.parametrize("language", LIBRARIES)
def test_contenders_get_distinct_rising_tokens(stack: contextlib.ExitStack, language: str) -> None:
    servers = start_tenure(stack, Placement(at="follower"))
    load = Load(stack, LANGUAGES[language], servers, CASES["shared"])
    highest = 0
    for _ in range(2):
        result = load.run_round(SECONDS)
        by_worker = [[cycle.token for cycle in cycles] for cycles in result.cycles]
        assert all(tokens == sorted(tokens) for tokens in by_worker)
        distinct = {token for tokens in by_worker for token in tokens}
        assert len(distinct) == result.count()
        assert min(distinct) > highest
        highest = max(distinct)


@pytest.mark.parametrize(
    ("language", "case"),
    [
        pytest.param(name, case, marks=PREPARE[name])
        for name, case in (("go", "threads"), ("rust", "threads"), ("sync", "busy"))
    ],
)
def test_each_thread_runs_its_own_cycles(
    stack: contextlib.ExitStack, language: str, case: str
) -> None:
    servers = start_tenure(stack, Placement(at="all", members=1, tls=True))
    load = Load(stack, LANGUAGES[language], servers, replace(CASES[case], threads=3, sessions=2))
    result = load.run_round(SECONDS)
    assert len({cycles[0].token for cycles in result.cycles}) == 3


@PREPARE["go"]
@pytest.mark.parametrize("system", ["tenure", "etcd"])
def test_each_entry_waits_for_the_round_trip(stack: contextlib.ExitStack, system: str) -> None:
    placement = Placement(round_trip=0.05)
    load = Load(stack, LANGUAGES["go"], SYSTEMS[system](stack, placement), CASES["one"])
    assert load.run_round(SECONDS).latency(0.5) >= 2 * placement.round_trip


def run_benchmark(*flags: str) -> list[dict[str, str]]:
    brief = ("--no-build", "--warm-up=0", "--rounds=1", f"--seconds={SECONDS}")
    table = run(HERE / "run", "--cases=one", "--at=leader", "--round-trips=0", *brief, *flags)
    headings, _, *lines = (
        [cell.strip() for cell in line.split("|")] for line in table.splitlines()
    )
    return [dict(zip(headings, line, strict=True)) for line in lines]


@pytest.mark.parametrize("language", ALL)
def test_benchmark_reports_each_peer(language: str) -> None:
    peers = LANGUAGES[language].peers
    rows = run_benchmark(f"--languages={language}", "--peers", *peers)
    service = ["service.lock"] if LANGUAGES[language].service else []
    assert [row["library"] for row in rows] == ["Tenure", *service, *peers.values()]
    for row in rows:
        assert round(float(row["entries"])) >= 2
        assert float(row["server CPU us"]) > 0


def write_program(path: Path, script: str) -> str:
    path.write_text(f"#!/bin/sh\n{script}\n")
    path.chmod(0o755)
    return str(path)


@PREPARE["command"]
def test_baseline_replaces_server_and_command(tmp_path: Path) -> None:
    calls = tmp_path / "calls"
    program = write_program(tmp_path / "old", f'echo $1 >>"{calls}"; exec "{TENURE_BIN}" "$@"')
    setting = ("--members=1", "--tls", "--processes=2")
    rows = run_benchmark("--languages=command", *setting, f"--baseline={program}")
    assert [row["library"] for row in rows] == ["Tenure", program]
    assert set(calls.read_text().split()) == {"serve", "run"}


def test_cpu_time_includes_orphans(stack: contextlib.ExitStack, tmp_path: Path) -> None:
    spin = "import time\nwhile time.process_time() < 0.2: pass"
    program = write_program(tmp_path / "run", f'"{sys.executable}" -c "{spin}" >&- 2>&- &')
    servers = Servers("tenure", [], [], lambda: 0, {"TENURE_BIN": program})
    assert Load(stack, LANGUAGES["command"], servers, CASES["one"]).run_round(0).client_cpu > 0.15


@PREPARE["go"]
@PREPARE["node"]
def test_workers_fit_their_libraries() -> None:
    run(HERE / "tools", "vet", env=PROXIES)
