"""Where the real scheduler puts the servers of the chart and of the manifests."""

import shutil

from ..install.kubelet import Manifest
from .case import ClusterCase
from .nodes import is_ready
from .prepare import WITH_KUBERNETES

pytestmark = WITH_KUBERNETES
from rig import ROOT

DRAIN = "kubectl drain --delete-emptydir-data"
CORDON = "node.kubernetes.io/unschedulable:NoSchedule"
"""The taint that the node lifecycle controller gives a cordoned node."""


def is_unschedulable(pod: Manifest) -> bool:
    """Whether the rules of placement reject the pod. An unbound claim only delays it."""
    reasons = " ".join(it.get("message", "") for it in pod["status"].get("conditions", []))
    return "anti-affinity" in reasons or "topology spread" in reasons


class Raft(ClusterCase):
    def install(self, zones: bool = True) -> None:
        self.helm(placement={} if zones else {"zoneLabel": ""})

    def placement(self) -> list[str]:
        """The node of each server, or "-" if it is Pending, once the scheduler has decided."""
        pods: list[Manifest] = []

        def is_decided() -> bool:
            pods[:] = self.pods().values()
            return len(pods) == 3 and all(is_ready(it) or is_unschedulable(it) for it in pods)

        self.until("the scheduler has decided", is_decided)
        return sorted(pod["spec"].get("nodeName", "-") for pod in pods)

    def zones(self) -> str:
        return "".join(node[0] for node in self.placement())

    def drain(self, node: str) -> None:
        self.alongside(f"kubectl taint node {node} {CORDON}; {DRAIN} {node}")

    def test_three_zones_get_one_server_each(self) -> None:
        self.add_nodes("a1", "a2", "a3", "b1", "b2", "c1")
        self.install()
        for _ in range(6):
            self.assertEqual(self.zones(), "abc")
            self.sh("kubectl -n tenure delete pods --all --wait=false")
        self.drain(self.placement()[1])
        self.assertEqual(self.zones(), "abc")

        self.drain("c1")
        self.assertEqual(self.zones(), "-ab")
        refusal = self.sh(f"{DRAIN} {self.placement()[1]} --timeout 2s 2>&1", code=1)
        self.assertIn("disruption budget", refusal)
        self.sh(f"kubectl uncordon c1; kubectl taint node c1 {CORDON}-")
        self.await_ready()
        self.assertEqual(self.zones(), "abc")

    def test_two_zones_are_both_used(self) -> None:
        self.add_nodes("a1", "a2", "a3", "b1")
        self.install()
        self.assertEqual(self.zones(), "aab")
        self.assertEqual(len(set(self.placement())), 3)

    def test_servers_in_one_zone_share_no_node_after_a_drain(self) -> None:
        self.add_nodes("a1", "a2", "a3")
        self.install()
        self.assertEqual(self.placement(), ["a1", "a2", "a3"])
        self.drain("a3")
        self.assertEqual(self.placement(), ["-", "a1", "a2"])

    def test_nodes_without_zones_need_the_opt_out(self) -> None:
        self.add_nodes("1", "2", "3")
        self.install()
        self.assertEqual(self.placement(), ["-", "-", "-"])
        self.install(zones=False)
        # A StatefulSet does not update a Pending pod by itself.
        self.sh("kubectl -n tenure delete pods --all --wait=false")
        self.await_ready()
        self.assertEqual(self.placement(), ["1", "2", "3"])


class PostgreSql(Raft):
    def install(self, zones: bool = True) -> None:
        self.values |= {"store": "postgresql", "postgresql": {"secretName": "database"}}
        super().install(zones)


class Manifests(Raft):
    def install(self, zones: bool = True) -> None:
        shutil.copytree(ROOT / "deploy/kubernetes", self.folder / "k8s", dirs_exist_ok=True)
        if not zones:
            self.sh("sed -i '/- ..\\/zones/d' k8s/cluster/kustomization.yaml")
        self.assertNotIn("Warning", self.sh("kubectl apply -k k8s/cluster 2>&1"))
