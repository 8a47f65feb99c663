"""The events of the week. To add one, write a function and list it in `EVENTS`.

An event starts with healthy services, and repairs what it breaks. If it excuses failures, it
records a disruption. A sleep here is the length of a fault, and never a wait for the services.
"""

import contextlib
import json
import os
import signal
import time
from collections.abc import Callable
from concurrent.futures import Future, wait

import psutil
from psycopg import Connection
from rig import Member, until
from rig.cpu import cpu_limit

from .balancer import Balancer
from .fleet import Fleet
from .history import ACCOUNT, JOB, LEADER, REPLICAS, TTL_SECONDS, Kind
from .service import Replica, Service

#: After SIGTERM: how long a request stays blocked, and how much longer the leader and the job do.
#: Some of that work outlasts the 3 s for which `close` waits. The job has 20 s more to finish.
BLOCKED_SECONDS = [(1, 1), (1, 4), (4, 1)]
#: tests/conformance has the large bursts, which cost too much processor time here.
BURST = 100
#: Each request of the shell starts six processes.
SHELL_BURST = 10
#: A free lock should take 4 s. The rest is for a failover of the cluster, and for a busy machine.
SILENT_SECONDS_MAX = 20
#: A standby has sent its first probe by then.
SETTLED_SECONDS = 1
#: With one of three members dead, one in 243 clients has this bad luck.
DEAD_DIALS = 5


def deployment(fleet: Fleet) -> None:
    """Replaces each replica while its work is blocked in the database."""

    def deploy(service: Service) -> None:
        lengths = fleet.random(service.language).sample(BLOCKED_SECONDS, REPLICAS)
        calls = []
        with contextlib.ExitStack() as stack:
            runner, job = _block_next_run(stack, service)
            old = sorted(service.serving, key=lambda replica: replica.name != runner)
            for replica, (request_seconds, job_seconds) in zip(old, lengths, strict=True):
                leader = stack.enter_context(service.database.block(replica.name, LEADER))
                requests = stack.enter_context(service.database.block(replica.name, ACCOUNT))
                calls += _occupy(service, replica, fleet.new_account())
                with service.stopping(replica):
                    time.sleep(request_seconds)
                    requests.close()
                    time.sleep(job_seconds)
                    leader.close()
                    job.close()
                    service.start_replica()
        wait(calls)

    fleet.each(deploy)


def _block_next_run(stack: contextlib.ExitStack, service: Service) -> tuple[str, Connection]:
    """Waits for a run of the job. Returns its replica, and the connection that blocks it."""
    names = [replica.name for replica in service.serving]
    blocks = {name: stack.enter_context(service.database.block(name, JOB)) for name in names}
    runner = until("a run of the job", lambda: _runner(service))
    for name in blocks.keys() - {runner}:
        blocks[name].close()
    return runner, blocks[runner]


def _runner(service: Service) -> str | None:
    run = service.database.running(JOB)
    # The first run of the week fails at once.
    return run.replica if run and time.time() > run.start + 1 else None


def _occupy(service: Service, replica: Replica, account: str) -> list[Future[None]]:
    """Waits until the replica is at work, and lets another replica wait for the same account."""
    first = service.charge(replica, account)
    until("the request's statement", lambda: service.database.running(ACCOUNT + account))
    if service.leader() == replica.name:
        until("the leader's statement", lambda: service.database.running(LEADER))
    rival = next(other for other in reversed(service.serving) if other is not replica)
    return [first, service.charge(rival, account)]


def database_down(fleet: Fleet) -> None:
    with fleet.disrupted(Kind.DATABASE_DOWN):
        fleet.postgres.stop()
        time.sleep(10)
        fleet.postgres.start()


def burst(fleet: Fleet) -> None:
    """Each leader in turn gets many requests at once, on a quarter of a core."""
    for service in fleet.services:
        leader = next(it for it in service.serving if it.name == service.leader())
        count = SHELL_BURST if service.language == "shell" else BURST
        with cpu_limit(leader.pid):
            wait([service.charge(leader, fleet.new_account()) for _ in range(count)])


def silent_member(fleet: Fleet) -> None:
    """Suspends the member with the most connections for a ttl. Each replica takes a free lock."""
    member = max(fleet.cluster.members, key=_connections)
    os.kill(member.pid, signal.SIGSTOP)
    calls = [
        service.charge(replica, fleet.new_account(), SILENT_SECONDS_MAX)
        for service in fleet.services
        for replica in service.serving
    ]
    end = time.monotonic() + TTL_SECONDS
    fleet.cluster.expect_silent(member)
    time.sleep(max(0, end - time.monotonic()))
    wait(calls)
    os.kill(member.pid, signal.SIGCONT)
    member.wait_until_serving()


def _connections(member: Member) -> int:
    return len(psutil.Process(member.pid).net_connections("tcp4"))


def silent_standby(fleet: Fleet) -> None:
    """The member of the only standby falls silent, and the leader stops."""
    silent = fleet.cluster.follower()
    healthy = fleet.cluster.leader()

    def take_over(service: Service) -> None:
        with contextlib.ExitStack() as stack:
            balancer = Balancer(stack, silent)
            leader, standby = _leave_one_standby(service, balancer)
            standby.is_idle = True  # A request's acquire would find the silence sooner.
            time.sleep(SETTLED_SECONDS)
            balancer.fail_over(healthy)
            service.stop(leader)
            with contextlib.suppress(TimeoutError):  # The judge reports the delay.
                until("the takeover", lambda: service.leader() == standby.name, 2 * TTL_SECONDS)
            _restore_replicas(service, standby)

    fleet.each(take_over)


def dead_backend(fleet: Fleet) -> None:
    """Each leader knows only a balancer. Its member is suspended for a ttl, and gets more dials."""
    dead = fleet.cluster.follower()
    healthy = fleet.cluster.leader()
    leaders: dict[Service, Replica] = {}

    def move_leader(service: Service) -> None:
        old, new = _leave_one_standby(service, balancers[service])
        service.stop(old)
        until("the takeover", lambda: service.leader() == new.name)
        leaders[service] = new

    with contextlib.ExitStack() as stack:
        balancers = {service: Balancer(stack, dead) for service in fleet.services}
        fleet.each(move_leader)
        os.kill(dead.pid, signal.SIGSTOP)
        for balancer in balancers.values():
            balancer.fail_over(healthy, DEAD_DIALS)
        expired_at = time.time() + TTL_SECONDS
        fleet.cluster.expect_silent(dead)
        fleet.each(lambda service: _await_leaders_work(service, expired_at))
        os.kill(dead.pid, signal.SIGCONT)
        dead.wait_until_serving()
        fleet.each(lambda service: _restore_replicas(service, leaders[service]))


def _leave_one_standby(service: Service, balancer: Balancer) -> tuple[Replica, Replica]:
    """Leaves one standby, which knows only the balancer. Returns the leader and that standby."""
    name = until("a leader", service.leader)
    service.stop(*(replica for replica in service.serving if replica.name != name))
    [leader] = service.serving
    standby = service.start_replica(balancer.url)
    until("the standby to campaign", service.all_campaign, pause_min=0.3)
    return leader, standby


def _restore_replicas(service: Service, last: Replica) -> None:
    """Replaces the last replica by a full set, which uses the access file."""
    service.start_replica()
    with service.stopping(last):
        for _ in range(REPLICAS - 1):
            service.start_replica()


def _await_leaders_work(service: Service, after: float) -> None:
    """The judge compares the token of that work with the earlier ones."""

    def has_worked() -> bool:
        return any(it.lease == LEADER and it.start > after for it in service.database.sections())

    until("the leader's work", has_worked, pause_min=0.5)


def cluster_down(fleet: Fleet) -> None:
    """Meanwhile, one follower of each service stops, and its successor starts."""

    def replace_follower(service: Service) -> None:
        with service.stopping(next(it for it in service.serving if it.name != service.leader())):
            service.start_replica()

    with fleet.disrupted(Kind.CLUSTER_RESTART):
        fleet.cluster.kill()
        with fleet.disrupted(Kind.CLUSTER_DOWN):
            end = time.monotonic() + 20
            fleet.each(replace_follower)
            time.sleep(max(0, end - time.monotonic()))
        fleet.cluster.start()
        fleet.cluster.changed_at = time.time()


def new_machines(fleet: Fleet) -> None:
    """Replaces each member's machine by one with another name. This excuses no failure."""
    cluster = fleet.cluster
    files = [cluster.admin_file, *(service.access_file for service in fleet.services)]
    contents = [file.read_bytes() for file in files]
    for member in fleet.random("machines").sample(cluster.members, len(cluster.members)):
        stopped_at = cluster.replace(member)
    backups = cluster.backups()
    until("a backup by a new machine", lambda: cluster.backups() - backups)
    # By then, a grant has ended unless a new machine has extended it.
    fleet.each(lambda service: _await_leaders_work(service, stopped_at + TTL_SECONDS))
    assert len(json.loads(cluster.operate("status", "--json"))["members"]) == len(cluster.members)
    assert [file.read_bytes() for file in files] == contents, "an access file has changed"


EVENTS: dict[str, Callable[[Fleet], None]] = {
    event.__name__: event
    for event in (
        deployment,
        database_down,
        burst,
        silent_member,
        silent_standby,
        dead_backend,
        cluster_down,
        new_machines,
    )
}
