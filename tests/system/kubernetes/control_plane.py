"""etcd and Kubernetes' API server, controller manager and scheduler, on loopback.

All tests of a run share one control plane. Its nodes are only objects: `nodes.py` does their work.
"""

import atexit
import contextlib
import functools
import json
import secrets
import ssl
import urllib.error
import urllib.request
from pathlib import Path

from rig import Process, new_folder, until

from ..install.kubelet import Manifest
from ..install.support import attempt, run

SERVER = "https://127.0.0.1:6443"
NAMESPACE = "/api/v1/namespaces/tenure"


class ControlPlane:
    def __init__(self) -> None:
        self.stack = contextlib.ExitStack()
        atexit.register(self.stack.close)
        self.folder = folder = new_folder(self.stack)
        self.token, self.config = secrets.token_hex(16), folder / "kubeconfig"
        key, certificate = folder / "tls.key", folder / "tls.crt"
        run(
            *("openssl", "req", "-x509", "-newkey", "rsa:2048", "-noenc", "-subj", "/CN=test"),
            *("-addext", "subjectAltName=IP:127.0.0.1", "-keyout", key, "-out", certificate),
        )
        (folder / "tokens").write_text(f"{self.token},admin,admin,system:masters\n")
        kubectl = ("kubectl", "--kubeconfig", str(self.config))
        for words in (
            f"set-cluster test --server {SERVER} --certificate-authority {certificate}",
            f"set-credentials admin --token {self.token}",
            "set-context test --cluster test --user admin",
            "use-context test",
        ):
            run(*kubectl, "config", *words.split())
        tls = urllib.request.HTTPSHandler(context=ssl.create_default_context(cafile=certificate))
        self.opener = urllib.request.build_opener(urllib.request.ProxyHandler({}), tls)

        self.spawn(f"etcd --data-dir {folder}/etcd")
        self.spawn(
            "kube-apiserver --etcd-servers http://127.0.0.1:2379 --bind-address 127.0.0.1"
            " --advertise-address 127.0.0.1 --endpoint-reconciler-type none"
            f" --tls-cert-file {certificate} --tls-private-key-file {key}"
            f" --token-auth-file {folder}/tokens --authorization-mode RBAC"
            f" --service-account-key-file {key} --service-account-signing-key-file {key}"
            f" --service-account-issuer {SERVER} --service-cluster-ip-range 10.96.0.0/24"
            # Only the node lifecycle controller would remove the taint of a new node.
            " --disable-admission-plugins TaintNodesByCondition"
        )
        is_ready = (*kubectl, "get", "--raw", "/readyz")
        until("the API server is ready", lambda: attempt(*is_ready).returncode == 0)
        run(*kubectl, "create", "--filename", Path(__file__).with_name("crds.yaml"))
        run(*kubectl, "wait", "--for", "condition=Established", "crd", "--all")
        common = f"--kubeconfig {self.config} --leader-elect=false --secure-port 0"
        # The nodes send no heartbeats, so the node lifecycle controller would evict their pods.
        self.spawn(f"kube-controller-manager {common} --controllers *,-node-lifecycle-controller")
        self.spawn(f"kube-scheduler {common}")

    def spawn(self, command: str) -> None:
        words = command.split()
        Process(self.stack, self.folder / f"{words[0]}.log").spawn(words)

    def call(self, method: str, path: str, body: Manifest | None = None) -> Manifest:
        """Raises KeyError if the object does not exist."""
        media = "merge-patch+json" if method == "PATCH" else "json"
        headers = {"Authorization": f"Bearer {self.token}", "Content-Type": f"application/{media}"}
        data = None if body is None else json.dumps(body).encode()
        request = urllib.request.Request(SERVER + path, data, headers, method=method)
        try:
            with self.opener.open(request, timeout=60) as response:
                return dict(json.load(response))
        except urllib.error.HTTPError as error:
            with error:
                failure = KeyError if error.code == 404 else AssertionError
                raise failure(f"{method} {path}: {error.read().decode()}") from None

    def items(self, resource: str, group: str = "") -> list[Manifest]:
        """The objects in the namespace `tenure`."""
        prefix = f"/apis/{group}/v1/namespaces/tenure" if group else NAMESPACE
        return list(self.call("GET", f"{prefix}/{resource}")["items"])


@functools.cache
def control_plane() -> ControlPlane:
    return ControlPlane()
