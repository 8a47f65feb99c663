"""Rotates the credential of a running service. The leader must keep its grant, and each follower
its place in the queue."""

import contextlib
import threading
import time
import traceback
from concurrent.futures import ThreadPoolExecutor

from cluster import Cluster
from credentials import Certificate, Token
from faults import Service, pid_of
from judge import Term
from replicas import Replicas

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


def run(
    cluster: Cluster,
    label: str,
    command: list[str],
    kind: type[Token | Certificate],
    endpoints: int,
) -> bool:
    name = kind.__name__.lower()
    namespace = f"{label}-{name}-{endpoints}"
    title = f"{label:7} {ROTATIONS} rotations of a {name}, endpoints: {endpoints}"
    with contextlib.ExitStack() as stack, contextlib.ExitStack() as start:
        start.enter_context(STARTING)
        credential = kind(cluster, namespace)
        replicas = Replicas(
            stack, command, cluster.access(namespace, endpoints) | credential.variables
        )
        service = Service(cluster, replicas, namespace)
        try:
            leader = service.settle()
            start.close()
            for _ in range(ROTATIONS):
                rotate(service, credential, leader)
            hand_over(service)
        except Exception:  # noqa: BLE001 (any exception fails only this case)
            print(f"FAILED {title}\n{traceback.format_exc()}{replicas.output()}", flush=True)
            return False
    print(f"ok     {title}\n", end="", flush=True)
    return True


def run_rotations(commands: dict[str, list[str]]) -> list[bool]:
    """Runs each command with each kind of credential, with one endpoint and with three."""
    with contextlib.ExitStack() as stack, ThreadPoolExecutor(SERVICES_MAX) as pool:
        cluster = Cluster(stack)
        cases = [
            pool.submit(run, cluster, label, command, kind, endpoints)
            for label, command in commands.items()
            for kind in (Certificate, Token)
            for endpoints in (1, 3)
        ]
        results = [case.result() for case in cases]
        if not all(results):
            print(cluster.logs())
        return results
