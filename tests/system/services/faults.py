"""The faults that a service must survive. Each function returns a line for the report."""

import signal
import time
from dataclasses import dataclass
from typing import Any

from .cluster import NAMESPACE, Cluster
from .judge import Term, handover
from .replicas import Replicas

LEASE = "billing/leader"
REPLICAS = 3


@dataclass(frozen=True)
class Service:
    cluster: Cluster
    replicas: Replicas
    namespace: str = NAMESPACE

    def held(self) -> Any:
        return self.cluster.read(f"leases/{self.namespace}/{LEASE}").get("held")

    def waiters(self) -> Any:
        return self.cluster.read(f"queue?namespace={self.namespace}&name={LEASE}")["waiters"]

    def settle(self) -> tuple[Term, int]:
        """Starts the missing replicas, and waits until one leads and the others are queued.

        Returns the term, and the leader's process id. That comes from its generated holder name,
        and only aims the next fault.
        """
        while len(self.replicas.running) < REPLICAS:
            self.replicas.start()

        def leader() -> tuple[Term, int] | None:
            waiters = self.waiters()
            held = self.held()
            terms = self.replicas.terms()
            if not held or not terms or terms[-1].ended_at or terms[-1].token != int(held["token"]):
                return None
            queued = {pid_of(waiter["holder"]) for waiter in waiters if waiter["connected"]}
            pid = pid_of(held["holder"])
            return (terms[-1], pid) if queued | {pid} == self.replicas.running.keys() else None

        return self.replicas.wait("a leader and two followers", leader)


def pid_of(holder: str) -> int:
    return int(holder.split(":")[-2])


def kill(service: Service) -> str:
    term, pid = service.settle()
    killed_at = time.monotonic()
    service.replicas.kill(pid, term)
    return f"new leader after {service.replicas.successor(term).started_at - killed_at:.1f} s"


def sigterm(service: Service) -> str:
    term, pid = service.settle()
    process = service.replicas.running.pop(pid).process
    signalled_at = time.monotonic()
    process.terminate()
    seconds = handover(signalled_at, service.replicas.successor(term))
    service.replicas.wait("the old leader's exit", lambda: process.poll() is not None)
    # A shell reports a death by SIGTERM as 143 too.
    assert process.returncode in (0, 143, -signal.SIGTERM), f"exit code {process.returncode}"
    return f"handover {seconds * 1_000:.0f} ms after the signal"


def revoke(service: Service) -> str:
    term, _ = service.settle()
    asked_at = time.monotonic()
    service.cluster.operate("revoke", LEASE, f"--token={term.token}", f"--namespace={NAMESPACE}")
    successor = service.replicas.successor(term)
    seconds = handover(service.replicas.end_of(term), successor)
    return (
        f"handover {seconds * 1_000:.0f} ms after the old leader stopped, "
        f"{(successor.started_at - asked_at) * 1_000:.0f} ms after the start of `tenure revoke`"
    )


def restore(service: Service) -> str:
    cluster, replicas = service.cluster, service.replicas
    term, _ = service.settle()
    old_id, backup = cluster.id, cluster.folder / "backup"
    cluster.operate("backup", str(backup))
    cluster.kill()
    stranded, replicas.running = replicas.running, {}
    cluster.restore(backup)
    restored_at, new_id = time.monotonic(), cluster.id

    def restart_exited() -> bool:
        for pid, replica in list(stranded.items()):
            if (code := replica.process.poll()) is not None:
                said = replica.stderr.read_text()
                assert code == 1 and old_id in said and new_id in said, f"exit code {code}: {said}"
                del stranded[pid]
                replicas.start()
        return not stranded

    replicas.wait("every replica to exit by itself", restart_exited)
    exited_at = time.monotonic()
    cluster.operate("members", "resume-grants")
    assert service.settle()[0].token > term.token
    return f"all replicas exited within {exited_at - restored_at:.1f} s of the restore"


FAULTS = [kill, sigterm, revoke, restore]
