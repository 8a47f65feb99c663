"""etcd and Kubernetes' API server, controller manager and scheduler, in the tests' network namespace.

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

SERVER = "https://127.0.0.1:443"
#: The API server's name for pods.
HOST = "kubernetes.default.svc"
ISSUER = f"https://{HOST}.cluster.local"
NAMESPACE = "/api/v1/namespaces/tenure"


class ControlPlane:
    def __init__(self) -> None:
        self.stack = contextlib.ExitStack()
        atexit.register(self.stack.close)
        self.folder = folder = new_folder(self.stack)
        self.token, self.config = secrets.token_hex(16), folder / "kubeconfig"
        self.ca = folder / "ca.crt"
        create = ("openssl", "req", "-x509", "-newkey", "rsa:2048", "-noenc")
        run(*create, "-subj", "/CN=CA", "-keyout", folder / "ca.key", "-out", self.ca)
        run(
            *(*create, "-subj", "/CN=test", "-CA", self.ca, "-CAkey", folder / "ca.key"),
            *("-addext", f"subjectAltName=IP:127.0.0.1,DNS:{HOST}"),
            *("-addext", "basicConstraints=CA:false"),
            *("-keyout", folder / "tls.key", "-out", folder / "tls.crt"),
        )
        #: The keys for the tokens of service accounts. The last one signs. Each start reads this.
        self.signing_keys: list[Path] = []
        self.add_signing_key()
        (folder / "tokens").write_text(f"{self.token},admin,admin,system:masters\n")
        kubectl = ("kubectl", "--kubeconfig", str(self.config))
        for words in (
            f"set-cluster test --server {SERVER} --certificate-authority {self.ca}",
            f"set-credentials admin --token {self.token}",
            "set-context test --cluster test --user admin",
            "use-context test",
        ):
            run(*kubectl, "config", *words.split())
        context = ssl.create_default_context(cafile=self.ca)
        context.verify_flags &= ~ssl.VERIFY_X509_STRICT
        tls = urllib.request.HTTPSHandler(context=context)
        self.opener = urllib.request.build_opener(urllib.request.ProxyHandler({}), tls)

        Process(self.stack, folder / "etcd.log").spawn(["etcd", "--data-dir", folder / "etcd"])
        self.processes = self.stack.enter_context(contextlib.ExitStack())
        self.restart()
        run(*kubectl, "create", "--filename", Path(__file__).with_name("crds.yaml"))
        run(*kubectl, "wait", "--for", "condition=Established", "crd", "--all")

    def add_signing_key(self) -> None:
        key = self.folder / f"{secrets.token_hex(4)}.key"
        run("openssl", "genrsa", "-out", key, "2048")
        self.signing_keys.append(key)

    def stop(self) -> None:
        """Kills all but etcd. Controllers that stayed would be slow to reconnect."""
        self.processes.close()

    def restart(self) -> None:
        self.stop()
        folder = self.folder
        keys = " ".join(f"--service-account-key-file {key}" for key in self.signing_keys)
        self.spawn(
            "kube-apiserver --etcd-servers http://127.0.0.1:2379 --secure-port 443"
            " --advertise-address 127.0.0.1 --endpoint-reconciler-type none"
            f" --tls-cert-file {folder}/tls.crt --tls-private-key-file {folder}/tls.key"
            f" --token-auth-file {folder}/tokens --authorization-mode RBAC"
            f" {keys} --service-account-signing-key-file {self.signing_keys[-1]}"
            f" --service-account-issuer {ISSUER} --service-cluster-ip-range 10.96.0.0/24"
            # Only the node lifecycle controller would remove the taint of a new node.
            " --disable-admission-plugins TaintNodesByCondition"
        )
        is_ready = ("kubectl", "--kubeconfig", self.config, "get", "--raw", "/readyz")
        until("the API server is ready", lambda: attempt(*is_ready).returncode == 0)
        common = f"--kubeconfig {self.config} --leader-elect=false --secure-port 0"
        # The nodes send no heartbeats, so the node lifecycle controller would evict their pods.
        self.spawn(
            f"kube-controller-manager {common} --controllers *,-node-lifecycle-controller"
            f" --root-ca-file {self.ca}"
        )
        self.spawn(f"kube-scheduler {common}")

    def spawn(self, command: str) -> None:
        words = command.split()
        Process(self.processes, self.folder / f"{words[0]}.log").spawn(words)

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

    def new_token(self, account: str, audience: str | None, seconds: int) -> str:
        """A token of an account in the namespace `tenure`. The default audience is the API server."""
        spec = {"audiences": [audience] if audience else [], "expirationSeconds": seconds}
        response = self.call("POST", f"{NAMESPACE}/serviceaccounts/{account}/token", {"spec": spec})
        return str(response["status"]["token"])

    def items(self, resource: str, group: str = "") -> list[Manifest]:
        """The objects in the namespace `tenure`."""
        prefix = f"/apis/{group}/v1/namespaces/tenure" if group else NAMESPACE
        return list(self.call("GET", f"{prefix}/{resource}")["items"])


@functools.cache
def control_plane() -> ControlPlane:
    return ControlPlane()
