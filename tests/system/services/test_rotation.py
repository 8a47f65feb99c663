"""Rotates the credential of a running service. The leader must keep its grant, and each follower
its place in the queue."""

import contextlib
import threading
import time
from collections.abc import Iterator

import pytest
from rig import TENURE_BIN
from rig.overlap import overlap, reporting

from .cluster import Cluster
from .credentials import Certificate, Token
from .faults import LEASE, Service, pid_of
from .judge import Term
from .programs import LANGUAGES, PROGRAMS
from .replicas import Replicas

pytestmark = pytest.mark.slow

WORK = """
trap 'echo stopped with token $TENURE_TOKEN; exit' TERM
echo leads with token $TENURE_TOKEN
while :; do sleep 1 & wait; done
"""
#: `tenure run` exits after one term, so it goes only through the rotations.
RUN = [TENURE_BIN, "run", LEASE, "--ttl=5s", "--", "sh", "-c", WORK]
ROTATIONS = 3
#: Longer than the ttl, and than the time for which the cluster keeps an absent waiter's place.
SURVIVAL_SECONDS = 6
#: The services are mostly idle, so this many share the cluster at a time.
SERVICES_MAX = 10
#: Services start one at a time, so that the start does not outlast the first certificate.
STARTING = threading.Lock()


def rotate(service: Service, credential: Token | Certificate, leader: tuple[Term, int]) -> None:
    before = service.waiters()
    ends_at = credential.rotate()
    service.replicas.wait("the rotation's end", lambda: time.time() > ends_at + SURVIVAL_SECONDS)
    assert service.settle() == leader, "the leader has lost its grant"
    after = service.waiters()
    for old, new in zip(before, after, strict=True):
        # Waiters that lose their places can return in the same order, but their times restart.
        # So do all times after a change of the cluster's leader, which clears `exact`.
        has_waited = new["waited_ms"] - old["waited_ms"] > SURVIVAL_SECONDS * 1_000 / 2
        has_place = new["holder"] == old["holder"] and (has_waited or not new["exact"])
        assert has_place, f"the queue was {before}, and is {after}"


def hand_over(service: Service) -> None:
    """Stops one leader after another. The followers must lead in the order of the queue."""
    term, pid = service.settle()
    for waiter in service.waiters():
        service.replicas.running.pop(pid).process.terminate()
        term = service.replicas.successor(term)
        assert service.held()["holder"] == waiter["holder"], f"{waiter} was passed over"
        pid = pid_of(waiter["holder"])


@pytest.fixture(scope="module")
def cluster() -> Iterator[Cluster]:
    with contextlib.ExitStack() as stack:
        yield Cluster(stack)


@overlap(SERVICES_MAX)
@pytest.mark.parametrize("endpoints", [1, 3])
@pytest.mark.parametrize("kind", [Certificate, Token])
@pytest.mark.parametrize("program", [*LANGUAGES, "run"])
def test_service_outlasts_rotations(
    cluster: Cluster, program: str, kind: type[Token | Certificate], endpoints: int
) -> None:
    command = RUN if program == "run" else PROGRAMS[program][1]
    namespace = f"{program}-{kind.__name__.lower()}-{endpoints}"
    with contextlib.ExitStack() as stack:
        with STARTING:
            credential = kind(cluster, namespace)
            variables = cluster.access(namespace, endpoints) | credential.variables
            replicas = Replicas(stack, command, variables)
            stack.enter_context(reporting(lambda: [replicas.output(), cluster.logs()]))
            service = Service(cluster, replicas, namespace)
            leader = service.settle()
        for _ in range(ROTATIONS):
            rotate(service, credential, leader)
        hand_over(service)
