"""One run of the comparison, and the self-test. Each starts its own servers."""

import collections
import contextlib
import time
from dataclasses import dataclass, field

from clusters import CLUSTERS, Cluster, Etcd
from pair import Mismatch, Pair, Tally
from planted import FAULTS
from sides import Side, Tamper
from workload import Workload

#: A planted fault must be found within this many calls.
PLANTED_CALLS = 2_000


@dataclass(frozen=True)
class Result:
    passed: bool
    report: str
    calls: int = 0
    tally: Tally = field(default_factory=collections.Counter)


def run(name: str, seed: int, calls: int) -> Result:
    """`name` is a cluster's kind, and the role of the member that gets the calls."""
    kind, _, role = name.partition(":")
    with contextlib.ExitStack() as stack:
        etcd, cluster = Etcd(stack), CLUSTERS[kind](stack)
        began = time.monotonic()
        try:
            pair = _compare(etcd, cluster, role, f"{seed} {name}", calls)
        except Mismatch as mismatch:
            again = f"To repeat: tests/system/etcd/run differential --seed {seed} --calls {calls} {name}"
            lines = [f"FAILED {name}: {mismatch}", *mismatch.__notes__, cluster.logs(), again]
            return Result(False, "\n".join(lines))
        report = f"ok     {name}: {pair.calls} calls in {time.monotonic() - began:.1f} s"
        return Result(True, report, pair.calls, pair.tally)


def self_test(count: int) -> Result:
    """Plants the first faults of the list, one at a time."""
    lines = []
    with contextlib.ExitStack() as stack:
        etcd, cluster = Etcd(stack), CLUSTERS["single"](stack)
        for fault in FAULTS[:count]:
            try:
                _compare(etcd, cluster, "leader", "planted", PLANTED_CALLS, fault.tamper)
                found = "nothing"
            except Mismatch as mismatch:
                found = mismatch.what
            verdict = "ok" if found.split()[0] == fault.method else "FAILED"
            lines.append(f"{verdict:6} planted: {fault.name}; found: {found}")
    return Result(all(line.startswith("ok") for line in lines), "\n".join(lines))


def _compare(
    etcd: Etcd, cluster: Cluster, role: str, seed: str, calls: int, tamper: Tamper | None = None
) -> Pair:
    home, away = cluster.leader(), cluster.follower()
    if role == "follower":
        home, away = away, home
    with contextlib.ExitStack() as stack:
        reference = Side(stack, etcd.members[0], etcd.members[0])
        tested = Side(stack, home, away, tamper)
        pair = Pair(reference, tested, is_control=isinstance(cluster, Etcd))
        try:
            Workload(stack, pair, seed).run(calls)
        except Mismatch as mismatch:
            mismatch.add_note(f"after {pair.calls} equal calls")
            raise
        return pair
