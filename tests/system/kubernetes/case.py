"""A test with the namespace `tenure` under Pod Security `restricted`, nodes, volumes and Helm."""

import contextlib
import datetime
import json
import subprocess
from collections.abc import Callable

from rig import ROOT, until

from ..install.kubelet import Manifest
from ..install.support import Case, Shell
from .control_plane import NAMESPACE, control_plane
from .nodes import IdleNodes, is_ready

CHART = ROOT / "deploy/helm/tenure"
ZONE = "topology.kubernetes.io/zone"


def from_now(hours: int) -> str:
    time = datetime.datetime.now(datetime.UTC) + datetime.timedelta(hours=hours)
    return time.strftime("%Y-%m-%dT%H:%M:%SZ")


def required_values() -> Manifest:
    image = {"repository": "registry.example/tenure"}
    return {"clusterId": "0123456789abcdef" * 2, "firstStartUntil": from_now(1), "image": image}


class ClusterCase(Case):
    def setUp(self) -> None:
        super().setUp()
        self.api = control_plane()
        self.nodes = IdleNodes(self.api)
        self.values = required_values()
        self.sh = Shell(*self.sh.prefix, f"HOME={self.folder}", f"KUBECONFIG={self.api.config}")
        labels = {f"pod-security.kubernetes.io/{it}": "restricted" for it in ("enforce", "warn")}
        namespace = {"metadata": {"name": "tenure", "labels": labels}}
        self.api.call("POST", "/api/v1/namespaces", namespace)
        self.addCleanup(self.empty_the_cluster)
        for number in range(8):
            volume = {
                "capacity": {"storage": "4Gi"},
                "accessModes": ["ReadWriteOnce"],
                "csi": {"driver": "test.example", "volumeHandle": str(number)},
            }
            body = {"metadata": {"name": f"volume-{number}"}, "spec": volume}
            self.api.call("POST", "/api/v1/persistentvolumes", body)

    def empty_the_cluster(self) -> None:
        def is_gone() -> bool:
            with contextlib.suppress(KeyError):
                return self.api.call("GET", path).get("items") == []
            return True

        self.nodes = IdleNodes(self.api)
        for path in (NAMESPACE, "/api/v1/persistentvolumes", "/api/v1/nodes"):
            self.api.call("DELETE", path)
            self.until(f"{path} is gone", is_gone)

    def add_nodes(self, *names: str) -> None:
        """The node a1 is in the zone a. A name that starts with a digit has no zone."""
        for name in names:
            labels = {"kubernetes.io/hostname": name} | (
                {} if name[0].isdigit() else {ZONE: name[0]}
            )
            # The nodes of zone a are the largest, so the scheduler prefers them.
            cpus = 64 if name[0] == "a" else 1
            size = {"cpu": str(cpus), "memory": f"{cpus}Gi", "pods": "110"}
            status = {
                "capacity": size,
                "allocatable": size,
                "conditions": [{"type": "Ready", "status": "True"}],
            }
            node = {"metadata": {"name": name, "labels": labels}, "status": status}
            self.api.call("POST", "/api/v1/nodes", node)

    def step(self) -> None:
        self.nodes.step()

    def until(self, event: str, condition: Callable[[], object]) -> None:
        """Waits while the nodes do their work."""

        def step_and_check() -> object:
            self.step()
            return condition()

        until(event, step_and_check)

    def alongside(self, script: str) -> None:
        """Runs a command that waits for the nodes."""
        words = [*self.sh.prefix, "sh", "-ec", script]
        with (self.folder / "output").open("w+") as log:
            with subprocess.Popen(words, stdout=log, stderr=log) as process:
                try:
                    self.until(script, lambda: process.poll() is not None)
                finally:
                    process.kill()
            log.seek(0)
            self.assertEqual(process.returncode, 0, log.read())

    def helm(self, **changes: object) -> str:
        """Installs or upgrades the chart, and returns Helm's output."""
        self.values |= changes
        (self.folder / "values.yaml").write_text(json.dumps(self.values))
        printed = self.sh(f"helm upgrade --install tenure {CHART} -n tenure -f values.yaml 2>&1")
        # The API server warns of unknown fields, and of pods that Pod Security would reject.
        self.assertNotIn("warning", printed.lower())
        return printed

    def pods(self, component: str = "server") -> dict[str, Manifest]:
        """The pods that are not being deleted, by name."""
        return {
            pod["metadata"]["name"]: pod
            for pod in self.api.items("pods")
            if pod["metadata"]["labels"].get("app.kubernetes.io/component", "server") == component
            and "deletionTimestamp" not in pod["metadata"]
        }

    def await_ready(self, count: int = 3, component: str = "server") -> list[str]:
        def ready() -> list[str]:
            return [name for name, pod in self.pods(component).items() if is_ready(pod)]

        self.until(f"{count} {component} pods are ready", lambda: len(ready()) == count)
        return ready()
