"""The checks of the chart's `bindings`, which both stores share."""

import json

import yaml
from rig.overlap import reporting

from ..install.support import output
from .control_plane import HOST, NAMESPACE
from .running import RunningCase, documented

#: Continues the guide's list.
SITE_VALUES = """\
  - {ca: /etc/tenure/bindings/site.crt, common_name: shop, role: app, namespace: prod, name: shop}
bindingsConfigMap: site
"""


class BindingsCase(RunningCase):
    def script_with_bindings(self) -> str:
        """Creates the site's CA, and returns the commands that install the chart."""
        create = "openssl req -x509 -newkey rsa:2048 -noenc"
        self.sh(
            f"{create} -subj /CN=site -keyout site.key -out site.crt;"
            f"{create} -subj /CN=shop -keyout shop.key -out shop.crt -CA site.crt -CAkey site.key"
            " -addext basicConstraints=CA:false;"
            "kubectl -n tenure create configmap site --from-file site.crt"
        )
        # The nodes run only the pods of the namespace `tenure`.
        values = documented("Use service accounts", "yaml")[0].replace(":prod:", ":tenure:")
        script = documented("Install with cert-manager")[0]
        return script.replace("\nEND\n", f"\n{values}{SITE_VALUES}END\n")

    def start_documented_pod(self) -> None:
        self.operator(
            "kubectl -n tenure create configmap tenure-ca --from-file $TENURE_CA;"
            "kubectl -n tenure create serviceaccount billing"
        )
        server = next(iter(self.pods().values()))["spec"]
        spec = yaml.safe_load(documented("Use service accounts", "yaml")[1])
        spec["serviceAccountName"] = "billing"
        for field in ("automountServiceAccountToken", "enableServiceLinks", "securityContext"):
            spec[field] = server[field]
        (container,) = spec["containers"]
        container["args"] = ["run", "billing/leader", "--patience=60s", "--", "tenure", "watch"]
        for field in ("image", "securityContext"):
            container[field] = server["containers"][0][field]
        metadata = {"name": "billing", "labels": {"app.kubernetes.io/component": "billing"}}
        self.api.call("POST", f"{NAMESPACE}/pods", {"metadata": metadata, "spec": spec})
        self.await_ready(1, "billing")

    def assert_bindings_work(self) -> None:
        shop = self.operator("tenure whoami --json --cert shop.crt --key shop.key")
        self.assertEqual(json.loads(shop)["namespace"], "prod")
        self.start_documented_pod()
        with reporting(lambda: [it.log.read_text()[-2_000:] for it in self.kubelet.pods.values()]):
            self.until("the pod leads", lambda: "billing/" in self.operator("tenure list -n prod"))
        identity = output(self.kubelet.pods["billing"].exec("tenure", "whoami", "--json"))
        self.assertEqual(json.loads(identity)["authentication"], "jwt")

        # A container that restarts without the API server has only its cached keys.
        pod = min(self.pods())
        self.assert_accepts_the_token(pod)
        del self.other_names[HOST]
        self.step()
        self.kubelet.delete(pod)
        self.until(f"{pod} is ready", lambda: self.kubelet.probe(pod, "readiness"))
        self.assert_accepts_the_token(pod)

    def assert_accepts_the_token(self, pod: str) -> None:
        host = "tenure.tenure.svc:7400"
        self.operator(
            'curl -sS --fail-with-body --cacert $TENURE_CA --oauth2-bearer "$(cat tenure-billing/token)"'
            f" --resolve {host}:{self.kubelet.addresses[pod]} https://{host}/v1/whoami"
        )
