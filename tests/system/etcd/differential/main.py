"""Sends the same seeded random calls to etcd 3.5 and to Tenure, and compares all responses and
watch events. intended.py lists the differences that are allowed."""

import argparse
import collections
import multiprocessing
import os
import subprocess
import sys
from concurrent.futures import ProcessPoolExecutor, as_completed
from pathlib import Path

from pair import EVENTS, Tally
from planted import FAULTS
from runs import Result, run, self_test
from wire import METHODS

#: The calls of each run. A call costs one server a third of the time that it costs three.
RUNS = {
    "single:leader": 48_000,
    "raft:leader": 13_000,
    "raft:follower": 13_000,
    "postgres:leader": 13_000,
    "postgres:follower": 13_000,
}
QUICK_RUNS = {"raft:leader": 150, "raft:follower": 150, "postgres:follower": 150}
QUICK_FAULTS = 3
#: etcd against another etcd. A difference there is a fault of this test.
CONTROL = {"etcd:leader": 10_000}
#: Compact would discard etcd's history, and the servers of this test have no authentication.
NOT_COMPARED = {"Compact", "Authenticate"}


def quick_limits() -> Result:
    command = [sys.executable, f"{Path(__file__).parents[1]}/limits/main.py", "--quick"]
    done = subprocess.run(command, stdout=subprocess.PIPE, text=True, check=False)
    return Result(done.returncode == 0, done.stdout.strip())


def print_tally(tally: Tally) -> None:
    print(f"\n{'gRPC':>7} {'JSON':>7}  call and outcome")
    for method, outcome in sorted({row[:2] for row in tally}):
        counts = (tally[method, outcome, protocol] for protocol in ("grpc", "json"))
        print(*(f"{count:7}" for count in counts), f" {method}: {outcome}")


def covers_all_methods(tally: Tally) -> bool:
    """Fails a generator that has stopped making some call, or gets only errors for it."""
    seen = {(row[0], row[2]) for row in tally if not row[1].startswith(("error", "only"))}
    methods = METHODS.keys() - NOT_COMPARED | {EVENTS}
    missing = {(method, protocol) for method in methods for protocol in ("grpc", "json")} - seen
    if missing:
        print(f"FAILED these never succeeded: {sorted(missing)}")
    return not missing


def parse_options() -> argparse.Namespace:
    parser = argparse.ArgumentParser(prog="tests/system/etcd/run differential", description=__doc__)
    known = ", ".join([*RUNS, *CONTROL, "planted"])
    parser.add_argument("runs", nargs="*", help=f"only these: {known}")
    parser.add_argument("--quick", action="store_true", help="few calls, and `run limits --quick`")
    parser.add_argument("--seed", type=int, default=0)
    parser.add_argument("--calls", type=int, help="the calls of each run")
    parser.add_argument("--jobs", type=int, default=os.cpu_count(), help="runs at a time")
    options = parser.parse_args()
    if unknown := set(options.runs) - {*RUNS, *CONTROL, "planted"}:
        parser.error(f"unknown run {unknown.pop()}: use {known}")
    return options


def main() -> None:
    options = parse_options()
    sizes = RUNS | CONTROL | (QUICK_RUNS if options.quick else {})
    names = options.runs or [*(QUICK_RUNS if options.quick else RUNS), "planted"]
    print(subprocess.check_output(["etcd", "--version"], text=True).partition("\n")[0], flush=True)
    tally: Tally = collections.Counter()
    passed, calls = True, 0
    # gRPC's threads do not survive a fork.
    with ProcessPoolExecutor(options.jobs, multiprocessing.get_context("spawn")) as pool:
        futures = [
            pool.submit(self_test, QUICK_FAULTS if options.quick else len(FAULTS))
            if name == "planted"
            else pool.submit(run, name, options.seed, options.calls or sizes[name])
            for name in names
        ]
        if options.quick and not options.runs:
            futures.append(pool.submit(quick_limits))
        for future in as_completed(futures):
            result = future.result()
            print(result.report, flush=True)
            passed, calls = passed and result.passed, calls + result.calls
            tally.update(result.tally)
    print_tally(tally)
    if passed and not (options.quick or options.runs or options.calls):
        passed = covers_all_methods(tally)
    print(f"{'passed' if passed else 'FAILED'}: {calls} calls had equal responses")
    sys.exit(0 if passed else 1)


if __name__ == "__main__":
    main()
