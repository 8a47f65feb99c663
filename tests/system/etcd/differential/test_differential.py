"""Sends the same seeded random calls to etcd 3.5 and to Tenure, and compares all responses and
watch events. intended.py lists the differences that are allowed."""

import contextlib
import os
from collections.abc import Iterator

import pytest
from rig import Cluster

from ..clusters import CLUSTERS, Etcd, install_etcd
from ..wire import METHODS
from .pair import EVENTS, Mismatch, Pair, Tally
from .planted import FAULTS, Fault
from .sides import Side, Tamper
from .workload import Workload

pytestmark = [pytest.mark.prepare(call=install_etcd), pytest.mark.workers(os.cpu_count())]

#: A cluster, the role of the member that gets the calls, and their number. A call costs one server
#: a third of the time that it costs three.
LONG_RUNS = [
    ("single", "leader", 48_000),
    ("raft", "leader", 13_000),
    ("postgres", "leader", 13_000),
    ("postgres", "follower", 13_000),
    ("control", "leader", 10_000),
]
SAMPLE_RUN = ("raft", "follower", 13_000)
SHORT_RUNS = [("raft", "leader", 150), ("raft", "follower", 150), ("postgres", "follower", 150)]
#: A run of this length must make each kind of call.
COVERING_CALLS = 10_000
#: A planted fault must be found within this many calls.
PLANTED_CALLS = 2_000
#: Compact would discard etcd's history, and the servers of this test have no authentication.
NOT_COMPARED = {"Compact", "Authenticate"}
PROTOCOLS = ("grpc", "json")


@pytest.mark.parametrize(
    ("kind", "role", "calls"),
    [
        *(pytest.param(*run, marks=pytest.mark.search) for run in LONG_RUNS),
        pytest.param(*SAMPLE_RUN, marks=pytest.mark.slow),
        *SHORT_RUNS,
    ],
)
def test_responses_equal_those_of_etcd(
    stack: contextlib.ExitStack, pytestconfig: pytest.Config, kind: str, role: str, calls: int
) -> None:
    calls = pytestconfig.getoption("calls") or calls
    seed = f"{pytestconfig.getoption('seed')} {kind}:{role}"
    pair = _compare(Etcd(stack), CLUSTERS[kind](stack), role, seed, calls)
    _print_tally(pair.tally)
    assert pair.calls >= calls
    if calls >= COVERING_CALLS:
        _check_coverage(pair.tally)


@pytest.fixture(scope="module")
def servers() -> Iterator[tuple[Etcd, Cluster]]:
    with contextlib.ExitStack() as stack:
        yield Etcd(stack), CLUSTERS["single"](stack)


@pytest.mark.xdist_group("planted")
@pytest.mark.parametrize(
    "fault",
    [*FAULTS[:3], *(pytest.param(fault, marks=pytest.mark.slow) for fault in FAULTS[3:])],
    ids=lambda fault: fault.name,
)
def test_planted_fault_is_found(servers: tuple[Etcd, Cluster], fault: Fault) -> None:
    with pytest.raises(Mismatch) as found:
        _compare(*servers, "leader", "planted", PLANTED_CALLS, fault.tamper)
    assert found.value.what.split()[0] == fault.method


def _print_tally(tally: Tally) -> None:
    print(f"{'gRPC':>7} {'JSON':>7}  call and outcome")
    for method, outcome in sorted({row[:2] for row in tally}):
        counts = (tally[method, outcome, protocol] for protocol in PROTOCOLS)
        print(*(f"{count:7}" for count in counts), f" {method}: {outcome}")


def _check_coverage(tally: Tally) -> None:
    """Fails a generator that has stopped making some call, or gets only errors for it."""
    seen = {(row[0], row[2]) for row in tally if not row[1].startswith(("error", "only"))}
    methods = METHODS.keys() - NOT_COMPARED | {EVENTS}
    missing = {(method, protocol) for method in methods for protocol in PROTOCOLS} - seen
    assert not missing, f"these never succeeded: {sorted(missing)}"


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
            mismatch.add_note(f"after {pair.calls} equal calls\n{cluster.logs()}")
            raise
        return pair
