"""Runs the traffic and the validators of etcd's robustness tests, while leaders die and pause.

The driver is programs/go/robustness. A run lasts for a number of revisions, and not for a time, so
that the validators have similar work on any machine.
"""

import contextlib
import re
import signal

import pytest
from rig import Cluster, Member, Process, run, until

from .clusters import CLUSTERS, install_etcd, paused, post
from .programs.programs import BUILT, HERE

RUNS = 10
#: The writes before, during and after each fault.
REVISIONS = 50


def build() -> None:
    run(HERE / "tools", "robustness")


def await_writes(member: Member) -> None:
    def revision() -> int:
        response = post(member, "/v3/kv/range", {"key": "AA=="})
        return int(response["header"]["revision"]) if response else 0

    start = until("a read", revision)
    until("more writes", lambda: revision() >= start + REVISIONS)


def kill_leader(cluster: Cluster) -> None:
    leader = cluster.leader()
    leader.kill()
    await_writes(cluster.running()[0])
    cluster.start()
    await_writes(leader)


def pause_leader(cluster: Cluster) -> None:
    leader = cluster.leader()
    with paused(leader):
        await_writes(next(member for member in cluster.members if member is not leader))
    await_writes(leader)


# The driver's build compiles most of etcd's server.
@pytest.mark.slow
@pytest.mark.prepare(call=build)
@pytest.mark.parametrize(
    "number", [0, *(pytest.param(it, marks=pytest.mark.search) for it in range(1, RUNS))]
)
@pytest.mark.parametrize(
    "kind",
    ["raft", "postgres", pytest.param("control", marks=pytest.mark.prepare(call=install_etcd))],
)
def test_etcds_validators_pass(stack: contextlib.ExitStack, kind: str, number: int) -> None:
    cluster = CLUSTERS[kind](stack)
    stack.callback(lambda: print(cluster.logs()))
    driver = Process(stack, cluster.folder / "driver.log")
    driver.spawn([BUILT / "go/robustness", *(member.etcd_address for member in cluster.members)])
    driver.wait_until(lambda output: "running" in output)
    await_writes(cluster.leader())
    for fault in [pause_leader, kill_leader] if number % 2 else [kill_leader, pause_leader]:
        fault(cluster)

    code = driver.stop(signal.SIGINT)
    output = driver.log.read_text()
    print(output[-10_000:])
    assert code == 0, output.splitlines()[-1]
    assert re.search(r"revokes=[1-9].* events=[1-9]", output), "there was nothing to judge"
