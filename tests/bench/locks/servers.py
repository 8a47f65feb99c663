"""The servers of each system, and their counters. All of them sync every write to the disk."""

import contextlib
import functools
import json
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, field

from rig import (
    TENURE_BIN,
    Cluster,
    Member,
    Postgres,
    Process,
    Tenure,
    new_folder,
    request,
    reserve_address,
    run_tenure,
    until,
)
from system.etcd.clusters import Etcd, post

from .valkey import Valkey


@dataclass(frozen=True)
class Placement:
    """The members that the clients use, and the added seconds between members."""

    #: "leader", "follower" or "all".
    at: str = "leader"
    round_trip: float = 0
    members: int = 3
    #: Only for Tenure and a single Valkey.
    tls: bool = False

    def choose(self, cluster: Cluster) -> list[Member]:
        if self.at == "all":
            return cluster.members
        return [cluster.leader() if self.at == "leader" else cluster.follower()]


@dataclass(frozen=True)
class Servers:
    system: str
    #: The clients' endpoints.
    addresses: Sequence[str]
    processes: Sequence[Process]
    #: Counts the log entries so far. Fails if the leader has changed.
    count_entries: Callable[[], int]
    #: The clients' environment.
    variables: Mapping[str, str] = field(default_factory=dict)


def start_tenure(
    stack: contextlib.ExitStack, placement: Placement, program: str = TENURE_BIN
) -> Servers:
    cluster = Tenure(
        stack,
        placement.members,
        secure=placement.tls,
        on_disk=True,
        round_trip=placement.round_trip,
        program=[program],
    )
    leader = cluster.leader()

    def count_entries() -> int:
        assert leader.is_leader(), "Tenure's leader has changed"
        metrics = leader.ask("/metrics")
        return int(metrics.partition("\ntenure_raft_last_index ")[2].split()[0])

    urls = [member.url.removeprefix("http://") for member in placement.choose(cluster)]
    variables = {"TENURE_BIN": program}
    if placement.tls:
        token = cluster.new_token("worker", "operator", "default")
        file = cluster.folder / "access.json"
        file.touch(0o600)
        file.write_text(
            json.dumps({"endpoints": urls, "ca": cluster.ca.read_text(), "token": token})
        )
        variables["TENURE_ACCESS_FILE"] = str(file)
    else:
        variables["TENURE_ENDPOINTS"] = ",".join(urls)
    return Servers("tenure", urls, cluster.members, count_entries, variables)


def start_sidecars(stack: contextlib.ExitStack, database: Postgres, count: int) -> Servers:
    """The application `lock` uses the last sidecar, which leads only if it is alone."""

    def is_ready(address: str, _log: str) -> bool:
        return request(address, "GET", "/readyz")[0] == 200

    store = {"TENURE_STORE_URL": database.url}
    run_tenure("init", "--sidecar", env=store)
    sidecars = []
    for _ in range(count):
        sidecar = Process(stack, new_folder(stack) / "sidecar.log")
        address, file = reserve_address(stack), sidecar.folder / "access.json"
        command = [TENURE_BIN, "serve", "--app=lock", f"--access-file={file}"]
        command += [f"--listen={address}", f"--peer-listen={reserve_address(stack)}"]
        sidecar.spawn(command, store)
        sidecar.wait_until(functools.partial(is_ready, address))
        sidecars.append(sidecar)
    variables = {"TENURE_BIN": TENURE_BIN, "TENURE_ACCESS_FILE": str(file)}
    return Servers("tenure", [address], sidecars, lambda: 0, variables)


def start_etcd(stack: contextlib.ExitStack, placement: Placement) -> Servers:
    cluster = Etcd(stack, placement.members, on_disk=True, round_trip=placement.round_trip)
    leader = cluster.leader()

    def count_entries() -> int:
        assert leader.is_leader(), "etcd's leader has changed"
        return int(post(leader, "/v3/maintenance/status", {})["raftIndex"])

    addresses = [member.etcd_address for member in placement.choose(cluster)]
    return Servers("etcd", addresses, cluster.members, count_entries)


def start_valkey(stack: contextlib.ExitStack, placement: Placement) -> Servers:
    if not placement.tls:
        server = Valkey(stack)
        return Servers("valkey", [server.address], [server.process], server.count_writes)
    # Valkey gets the same kind of certificate as Tenure. The plain port serves the counter.
    address = reserve_address(stack)
    host, port = address.split(":")
    folder = new_folder(stack) / "tls"
    run_tenure("init", folder, f"--host={host}", cwd=folder.parent)
    flags = ["--tls-port", port, "--tls-auth-clients", "no"]
    flags += ["--tls-cert-file", f"{folder}/node/server.crt"]
    flags += ["--tls-key-file", f"{folder}/node/server.key"]
    server = Valkey(stack, *flags)
    variables = {"REDIS_CA": f"{folder}/ca/client.crt"}
    return Servers("valkey", [address], [server.process], server.count_writes, variables)


def start_redlock(stack: contextlib.ExitStack, _: Placement) -> Servers:
    servers = [Valkey(stack) for _ in range(3)]
    return Servers(
        "redlock",
        [server.address for server in servers],
        [server.process for server in servers],
        lambda: min(server.count_writes() for server in servers),
    )


def start_waitaof(stack: contextlib.ExitStack, _: Placement) -> Servers:
    primary = Valkey(stack, "--repl-diskless-sync-delay", "0")
    replicas = [Valkey(stack, "--replicaof", *primary.address.split(":")) for _ in range(2)]

    def are_synced() -> bool:
        primary.client.set("ready", 1)
        return list(primary.client.waitaof(1, 2, 100)) == [1, 2]

    until("both replicas to sync", are_synced)
    processes = [server.process for server in (primary, *replicas)]
    return Servers("waitaof", [primary.address], processes, primary.count_writes)


PEERS: dict[str, Callable[[contextlib.ExitStack, Placement], Servers]] = {
    "etcd": start_etcd,
    "valkey": start_valkey,
    "redlock": start_redlock,
    "waitaof": start_waitaof,
}
SYSTEMS = {"tenure": start_tenure, **PEERS}
