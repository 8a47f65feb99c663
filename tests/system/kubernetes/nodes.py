"""The work of the nodes: each call of `step` brings the pods one step closer to their manifests.

`IdleNodes` only reports that the scheduled pods are ready. `RunningNodes` runs them, and does the
work of DNS. Neither restarts a container that has exited, so that a test can see its exit code.
"""

import base64
import contextlib
import datetime
from pathlib import Path

from ..install.kubelet import Files, Kubelet, Manifest, Reader
from .control_plane import HOST, NAMESPACE, ControlPlane


def is_ready(pod: Manifest) -> bool:
    conditions = pod["status"].get("conditions", [])
    return any(it["type"] == "Ready" and it["status"] == "True" for it in conditions)


class IdleNodes:
    def __init__(self, api: ControlPlane) -> None:
        self.api = api

    def step(self) -> None:
        for pod in self.api.items("pods"):
            name = pod["metadata"]["name"]
            # A controller may have deleted the pod in the meantime.
            with contextlib.suppress(KeyError):
                if self.must_stop(pod):
                    self.stop(name)
                    self.api.call("DELETE", f"{NAMESPACE}/pods/{name}", {"gracePeriodSeconds": 0})
                elif "nodeName" in pod["spec"]:
                    self.run(name, pod)

    def must_stop(self, pod: Manifest) -> bool:
        """Skips the preStop hook, which only delays a stop."""
        return "deletionTimestamp" in pod["metadata"]

    def stop(self, name: str) -> None:
        """An idle pod has no process."""

    def run(self, name: str, pod: Manifest) -> None:
        self.report(pod, "Running", ready=True)

    def report(self, pod: Manifest, phase: str, ready: bool, address: str | None = None) -> None:
        if (pod["status"]["phase"], is_ready(pod)) != (phase, ready):
            now = datetime.datetime.now(datetime.UTC).strftime("%Y-%m-%dT%H:%M:%SZ")
            condition = {"type": "Ready", "status": str(ready), "lastTransitionTime": now}
            status = {"phase": phase, "conditions": [condition], "podIP": address}
            path = f"{NAMESPACE}/pods/{pod['metadata']['name']}/status"
            self.api.call("PATCH", path, {"status": status})


class ProjectingKubelet(Kubelet):
    """Adds the sources of projected volumes that only the chart uses."""

    def __init__(self, folder: Path, read: Reader, api: ControlPlane) -> None:
        super().__init__(folder, read)
        self.api = api
        # The service account of the pod whose volumes are being updated.
        self.account = ""

    def update_volumes(self, pod: str) -> None:
        self.account = self.specs[pod]["serviceAccountName"]
        super().update_volumes(pod)

    def project(self, volume: Manifest) -> Files:
        files: Files = {}
        for source in volume.get("sources") or [{"secret": volume}]:
            ((kind, fields),) = source.items()
            if kind == "serviceAccountToken":
                seconds = fields["expirationSeconds"]
                token = self.api.new_token(self.account, fields.get("audience"), seconds)
                files[fields["path"]] = token.encode()
                continue
            try:
                files |= super().project({"sources": [source]})
            except KeyError:
                if not fields.get("optional"):
                    raise
        return files


class RunningNodes(IdleNodes):
    def __init__(self, api: ControlPlane, folder: Path) -> None:
        super().__init__(api)
        self.kubelet = ProjectingKubelet(folder, self.read, api)
        #: The DNS names that belong to no Service of the namespace.
        self.other_names = {HOST: "10.0.0.1"}
        self.kubelet.publish(self.other_names)

    def read(self, kind: str, name: str) -> Files:
        data = self.api.call("GET", f"{NAMESPACE}/{kind.lower()}s/{name}")["data"]
        decode = base64.b64decode if kind == "secret" else str.encode
        return {key: decode(value) for key, value in data.items()}

    def step(self) -> None:
        super().step()
        self.kubelet.publish(self.names())

    def stop(self, name: str) -> None:
        if container := self.kubelet.pods.get(name):
            if container.runtime.poll() is None:
                # `tenure run` exits as its command does, which SIGTERM ends.
                is_client = self.kubelet.specs[name]["containers"][0]["args"][0] == "run"
                container.stop(143 if is_client else 0)
            self.kubelet.delete(name)

    def run(self, name: str, pod: Manifest) -> None:
        # While a Secret is missing, this raises KeyError, and the pod stays Pending.
        container = self.kubelet.pods.get(name) or self.kubelet.start(name, pod["spec"])
        code, address = container.runtime.poll(), self.kubelet.addresses[name]
        if code is not None and pod["spec"]["restartPolicy"] == "Never":
            self.report(pod, "Failed" if code else "Succeeded", False, address)
        else:
            has_probe = "readinessProbe" in pod["spec"]["containers"][0]
            ready = code is None and (not has_probe or self.kubelet.responds(name, "readiness"))
            self.report(pod, "Running", ready, address)

    def names(self) -> dict[str, str]:
        """The DNS names from the EndpointSlices. A Service leads to one of its ready pods."""
        names = dict(self.other_names)
        for endpoints in self.api.items("endpointslices", "discovery.k8s.io"):
            service = endpoints["metadata"]["labels"]["kubernetes.io/service-name"]
            for endpoint in endpoints["endpoints"] or []:
                if endpoint["conditions"]["ready"]:
                    host = (
                        f"{endpoint['hostname']}.{service}" if "hostname" in endpoint else service
                    )
                    names[host] = names[f"{host}.tenure.svc"] = endpoint["addresses"][0]
        return names
