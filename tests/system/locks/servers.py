"""The servers of each system, and their counters. All of them sync every write to the disk."""

import contextlib
from collections.abc import Callable, Sequence
from dataclasses import dataclass

import redis
from rig import Cluster, Member, Process, Tenure, reserve_address, start_server

from ..etcd.clusters import Etcd, post


@dataclass(frozen=True)
class Placement:
    """The member that the clients use, and the added seconds between members."""

    at_leader: bool = True
    round_trip: float = 0

    def choose(self, cluster: Cluster) -> Member:
        return cluster.leader() if self.at_leader else cluster.follower()


@dataclass(frozen=True)
class Servers:
    system: str
    #: The clients' only endpoint.
    address: str
    processes: Sequence[Process]
    #: Counts the log entries so far. Fails if the leader has changed.
    count_entries: Callable[[], int]


def start_tenure(stack: contextlib.ExitStack, placement: Placement) -> Servers:
    cluster = Tenure(stack, 3, on_disk=True, round_trip=placement.round_trip)
    leader = cluster.leader()

    def count_entries() -> int:
        assert leader.is_leader(), "Tenure's leader has changed"
        metrics = leader.ask("/metrics")
        return int(metrics.partition("\ntenure_raft_last_index ")[2].split()[0])

    return Servers("tenure", placement.choose(cluster).address, cluster.members, count_entries)


def start_etcd(stack: contextlib.ExitStack, placement: Placement) -> Servers:
    cluster = Etcd(stack, 3, on_disk=True, round_trip=placement.round_trip)
    leader = cluster.leader()

    def count_entries() -> int:
        assert leader.is_leader(), "etcd's leader has changed"
        return int(post(leader, "/v3/maintenance/status", {})["raftIndex"])

    return Servers("etcd", placement.choose(cluster).etcd_address, cluster.members, count_entries)


def start_redis(stack: contextlib.ExitStack, _: Placement) -> Servers:
    address = reserve_address(stack)
    host, port = address.split(":")
    command = ["redis-server", "--bind", host, "--port", port]
    command += ["--appendonly", "yes", "--appendfsync", "always", "--save", ""]
    server = start_server(stack, command, lambda log: "Ready to accept" in log)
    client = stack.enter_context(redis.Redis(host, int(port)))
    return Servers("redis", address, [server], lambda: client.info()["rdb_changes_since_last_save"])


SYSTEMS = {"tenure": start_tenure, "etcd": start_etcd, "redis": start_redis}
