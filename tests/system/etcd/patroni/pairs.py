"""A Patroni cluster of two nodes, and the cluster of Tenure or etcd that stores its keys."""

import base64
import contextlib
import os
import shutil
import subprocess
import sys
from pathlib import Path
from typing import Any

from rig import WAIT_SECONDS_MAX, Cluster, Tenure, until

from ..clusters import post
from . import page
from .nodes import VARIABLES, Node, install
from .writers import Writer, check_one_primary

#: Patroni's default.
TTL_SECONDS = 30


class SecureTenure(Tenure):
    """Three members with TLS and tokens."""

    def __init__(self, stack: contextlib.ExitStack) -> None:
        super().__init__(stack, 3, secure=True, etcd=True)

    def start(self) -> None:
        # The default member list assumes that all members have the same port.
        urls = ",".join(member.etcd_url for member in self.members)
        for member in self.members:
            member.variables = {"TENURE_ETCD_CLIENT_URLS": urls}
        super().start()


class Pair:
    """Returns when `primary` accepts writes and `replica` follows it."""

    def __init__(self, stack: contextlib.ExitStack, store: Cluster) -> None:
        patroni = install(stack)
        self.primary = Node(stack, patroni, "one")
        self.replica = Node(stack, patroni, "two")
        self.nodes = (self.primary, self.replica)
        self.writers = {node: Writer(stack, node) for node in self.nodes}
        stack.callback(self._print_logs)
        self.use(store)
        for node in self.nodes:
            node.start()
        self.settle(self.wait_for_leader())

    def use(self, store: Cluster) -> None:
        """Writes each node's file for this store. Each node has a token of its own."""
        self.store = store
        for node in self.nodes:
            self.configure(node, node.name)

    def configure(self, node: Node, token_name: str, namespace: str = page.KEYSPACE) -> None:
        hosts = ",".join(member.etcd_address for member in self.store.members)
        ca = node.folder / "client.crt"
        if isinstance(self.store, Tenure):
            shutil.copyfile(self.store.ca, ca)
            token = self.store.new_token(token_name, "app-admin", namespace)
            settings = page.configuration(hosts, str(ca), token)
        else:
            settings = page.configuration(hosts, str(ca), "unused") | {"etcd3": {"hosts": hosts}}
        node.configure(settings)

    def wait_for_leader(self) -> Node:
        return until("a leader", lambda: next(filter(Node.is_leader, self.nodes), None))

    def settle(self, primary: Node) -> None:
        """Waits until this node leads, and the other one follows it."""
        [self.replica] = [node for node in self.nodes if node is not primary]
        self.primary = primary
        until(f"{primary.name} to lead", primary.is_leader)
        self.writers[primary].wait_for_replication(self.replica)

        def is_streaming() -> bool:
            status = self.replica.status()
            return bool(status.get("replication_state") == "streaming")

        until(f"{self.replica.name} to stream", is_streaming)
        until(
            "the replica's key", lambda: '"running"' in self.value(f"members/{self.replica.name}")
        )
        self.check_one_primary()

    def check_one_primary(self) -> None:
        check_one_primary(*self.writers.values())

    def post(self, path: str, body: Any) -> Any:
        """Makes one call in Patroni's keyspace. Returns None if it fails."""
        return post(self.store.leader(), path, body)

    def key(self, name: str) -> Any:
        """One of Patroni's keys, as the JSON gateway reports it. It is empty if it is missing."""
        request = {"key": base64.b64encode(f"/service/main/{name}".encode()).decode()}
        response = until(f"key {name}", lambda: self.post("/v3/kv/range", request))
        return response.get("kvs", [{}])[0]

    def value(self, name: str) -> str:
        return base64.b64decode(self.key(name).get("value", "")).decode()

    def wait_for_keep_alive(self) -> None:
        """Waits until the primary has extended the lease of its leader key once more."""
        request, lowest = {"ID": self.key("leader")["lease"]}, TTL_SECONDS

        def has_risen() -> bool:
            nonlocal lowest
            response = self.post("/v3/lease/timetolive", request)
            if response is None:
                return False
            left = int(response.get("TTL", 0))
            assert left >= 0, "the lease of the leader key has ended"
            lowest = min(lowest, left)
            return left > lowest + 1

        until("a keep-alive", has_risen)

    def shell(self, script: str, folder: Path | None = None) -> str:
        """Runs an operator's commands. patronictl reads the primary's file."""
        done = subprocess.run(
            ["bash", "-euc", script],
            cwd=folder or self.primary.folder,
            env=VARIABLES
            | {
                "PATH": f"{Path(sys.executable).parent}:{os.environ['PATH']}",
                "PATRONICTL_CONFIG_FILE": str(self.primary.file),
            },
            stdin=subprocess.DEVNULL,
            stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT,
            text=True,
            timeout=WAIT_SECONDS_MAX,
            check=False,
        )
        assert done.returncode == 0, f"{script}\n{done.stdout}"
        return done.stdout

    def _print_logs(self) -> None:
        for node in self.nodes:
            if node.log.exists():
                print(f"{node.name}:\n{node.log.read_text()[-6_000:]}")
        print(self.store.logs())
