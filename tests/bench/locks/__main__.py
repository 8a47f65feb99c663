"""Runs the benchmark and prints its table. options.py describes it."""

import argparse
import contextlib
import itertools
import os
import subprocess
import sys
from collections.abc import Callable
from dataclasses import replace
from statistics import median

from rig import PROXIES, ROOT, TENURE_BIN, run

from .options import parse_options
from .rounds import CASES, Load, Round
from .servers import PEERS, Placement, start_tenure
from .workers import LANGUAGES, Case, Language

WARM_UP_SECONDS = 1
#: Each column's decimal places and value.
COLUMNS: dict[str, tuple[int, Callable[[Round], float]]] = {
    "cycles/s": (1, Round.rate),
    "p50 ms": (2, lambda each: each.latency(0.5) * 1e3),
    "p99 ms": (2, lambda each: each.latency(0.99) * 1e3),
    "entries": (2, lambda each: each.entries / each.count()),
    "client CPU us": (0, lambda each: each.client_cpu * 1e6 / each.count()),
    "server CPU us": (0, lambda each: each.server_cpu * 1e6 / each.count()),
}
HEADINGS = [
    "language, case, at, round trip".ljust(32),
    "library".ljust(17),
    *COLUMNS,
    "round trips",
    "ratio",
]


def choose_peers(
    language: Language, case: Case, placement: Placement, named: list[str] | None
) -> list[str]:
    if case.slots or (placement.tls and not language.uses_tls):
        return []
    if named:
        wanted = set(named)
    elif placement.members == 3 and "redlock" in language.peers:
        wanted = {"etcd", "redlock", "waitaof"}
    else:
        wanted = {"etcd", "valkey"}
    if placement.round_trip:
        wanted &= {"etcd"}
    if len(set(case.names)) < len(case.names):
        wanted -= {"waitaof"}
    return [peer for peer in language.peers if peer in wanted]


def measure(
    language: Language, case: Case, placement: Placement, options: argparse.Namespace
) -> dict[str, list[Round]]:
    """Returns each row's rounds. The servers are new, so that no case affects the next."""
    warm_up = language.warm_up if options.warm_up is None else options.warm_up
    with contextlib.ExitStack() as stack:
        add_idle_processes(stack, options.processes)
        loads = {"Tenure": Load(stack, language, start_tenure(stack, placement), case)}
        if language.service and not case.slots:
            service = replace(language, program=language.service)
            loads["service.lock"] = Load(stack, service, start_tenure(stack, placement), case)
        for path in options.baseline:
            client = replace(language, checkout=path.absolute()) if path.is_dir() else language
            program = TENURE_BIN if path.is_dir() else str(path.absolute())
            loads[str(path)] = Load(stack, client, start_tenure(stack, placement, program), case)
        for peer in choose_peers(language, case, placement, options.peers):
            loads[language.peers[peer]] = Load(stack, language, PEERS[peer](stack, placement), case)

        for load in loads.values():
            cycles = load.run_round(min(WARM_UP_SECONDS, options.seconds)).count()
            while cycles < warm_up * len(case.names):
                cycles += load.run_round(WARM_UP_SECONDS).count()
        rows: dict[str, list[Round]] = {library: [] for library in loads}
        for _ in range(options.rounds):
            for library, load in loads.items():
                rows[library].append(load.run_round(options.seconds))
    return rows


def add_idle_processes(stack: contextlib.ExitStack, count: int) -> None:
    """They read one pipe, so they end even if the benchmark is killed."""
    reader, writer = os.pipe()
    try:
        for _ in range(count):
            stack.enter_context(subprocess.Popen(["cat"], stdin=reader))
    finally:
        os.close(reader)
        stack.callback(os.close, writer)


def report(label: str, round_trip: float, rows: dict[str, list[Round]]) -> None:
    our_rate = median(map(Round.rate, rows["Tenure"]))
    for library, rounds in rows.items():
        cells = [f"{median(map(value, rounds)):.{places}f}" for places, value in COLUMNS.values()]
        latency = median(map(Round.mean_latency, rounds))
        cells.append(f"{latency / round_trip:.2f}" if round_trip else "")
        if library == "Tenure":
            print_row(label, library, *cells, "")
        else:
            print_row("", library, *cells, f"{our_rate / median(map(Round.rate, rounds)):.2f}")


def print_row(*cells: str) -> None:
    padded = (cell.ljust(len(heading)) for cell, heading in zip(cells, HEADINGS, strict=True))
    print("|", " | ".join(padded), "|", flush=True)


def prepare(options: argparse.Namespace) -> None:
    checkouts = [path.absolute() for path in options.baseline if path.is_dir()]
    os.environ.update(PROXIES)
    for name in options.languages:
        print(f"preparing {name}", file=sys.stderr)
        for checkout in (*checkouts, ROOT):
            replace(LANGUAGES[name], checkout=checkout).prepare(builds=not options.no_build)
    for variable in PROXIES:
        del os.environ[variable]
    peers = {peer for name in options.languages for peer in LANGUAGES[name].peers}
    programs = {"etcd" if peer == "etcd" else "valkey-server" for peer in peers}
    for program in (TENURE_BIN, *sorted(programs)):
        print(f"{program}: {run(program, '--version').splitlines()[0]}", file=sys.stderr)


def main() -> None:
    options = parse_options()
    prepare(options)
    print_row(*HEADINGS)
    print_row(*("-" * len(heading) for heading in HEADINGS))
    rows = itertools.product(options.languages, options.cases, options.at, options.round_trips)
    for name, case_name, at, milliseconds in rows:
        language = LANGUAGES[name]
        case = CASES[case_name]
        if not case.fits(language):
            continue
        if case.threads > 1:
            case = replace(case, threads=options.workers or case.threads, sessions=options.sessions)
        tls = options.tls or language.uses_tls
        placement = Placement(at, milliseconds / 1e3, options.members, tls)
        rounds = measure(language, case, placement, options)
        report(f"{name}, {case_name}, {at}, {milliseconds} ms", placement.round_trip, rounds)


if __name__ == "__main__":
    main()
