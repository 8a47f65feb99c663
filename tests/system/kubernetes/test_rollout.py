"""A rollout leaves all members running for 10 s between two restarts."""

import time

from rig import ROOT

from ..install.kubelet import Manifest
from .case import ClusterCase
from .control_plane import ControlPlane
from .nodes import IdleNodes, is_ready
from .prepare import WITH_KUBERNETES

pytestmark = WITH_KUBERNETES

STATEFUL_SET = "/apis/apps/v1/namespaces/tenure/statefulsets/tenure"


class TimedNodes(IdleNodes):
    """Waits for a deleted pod's preStop hook, as a kubelet does."""

    def __init__(self, api: ControlPlane) -> None:
        super().__init__(api)
        self.deleted_at: dict[str, float] = {}
        self.ready_at: float | None = None
        # The seconds from the readiness of each new pod to the next stop.
        self.pauses: list[float] = []

    def must_stop(self, pod: Manifest) -> bool:
        if not super().must_stop(pod):
            return False
        hooks = pod["spec"]["containers"][0].get("lifecycle")
        delay: int = hooks["preStop"]["sleep"]["seconds"] if hooks else 0
        now = time.monotonic()
        return now >= self.deleted_at.setdefault(pod["metadata"]["uid"], now) + delay

    def run(self, name: str, pod: Manifest) -> None:
        if not is_ready(pod):
            self.ready_at = time.monotonic()
        self.report(pod, "Running", ready=True, address=f"10.0.0.{name[-1]}")

    def stop(self, name: str) -> None:
        # The other members must be able to resolve the pod's name until it stops.
        names = [
            endpoint.get("hostname")
            for endpoints in self.api.items("endpointslices", "discovery.k8s.io")
            for endpoint in endpoints["endpoints"] or []
            if endpoint["conditions"]["ready"]
        ]
        if self.ready_at is not None:
            assert name in names
            self.pauses.append(time.monotonic() - self.ready_at)


class Rollout(ClusterCase):
    def assert_pauses(self) -> None:
        self.nodes = nodes = TimedNodes(self.api)
        self.add_nodes("a1", "b1", "c1")
        self.await_ready()
        # Kubernetes 1.31 ignores this field in the rollout of a parallel StatefulSet.
        self.api.call("PATCH", STATEFUL_SET, {"spec": {"minReadySeconds": 0}})
        nodes.ready_at = None
        self.sh("kubectl -n tenure rollout restart statefulset/tenure")
        self.until("the second pod stops", lambda: nodes.pauses)
        self.assertGreaterEqual(nodes.pauses[0], 10)

    def test_chart_pauses_between_pods(self) -> None:
        self.helm()
        self.assert_pauses()

    def test_manifests_pause_between_pods(self) -> None:
        self.sh(f"kubectl apply -k '{ROOT}/deploy/kubernetes/cluster'")
        self.assert_pauses()
