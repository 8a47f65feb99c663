"""A test whose pods run, with the commands of docs/guide/kubernetes.md and of the chart's notes."""

import json
import re
import textwrap

import yaml
from rig import ROOT

from .case import ClusterCase, from_now
from .cert_manager import CertManager
from .nodes import RunningNodes


def documented(heading: str, language: str = "sh") -> list[str]:
    """The code blocks under a heading of docs/guide/kubernetes.md."""
    section = (
        (ROOT / "docs/guide/kubernetes.md")
        .read_text()
        .split(f"\n## {heading}\n")[1]
        .split("\n## ")[0]
    )
    blocks = re.findall(rf"```{language}\n(.*?) *```", section, re.DOTALL)
    return [textwrap.dedent(block) for block in blocks]


class RunningCase(ClusterCase):
    def setUp(self) -> None:
        super().setUp()
        self.nodes = nodes = RunningNodes(self.api, self.folder)
        self.kubelet, self.read = nodes.kubelet, nodes.read
        self.other_names = nodes.other_names
        self.addCleanup(self.kubelet.close)
        self.cert_manager = CertManager(self.api, self.folder / "cert-manager")
        self.addCleanup(self.cert_manager.stop)
        self.add_nodes("a1", "a2", "b1", "b2", "c1")
        (self.folder / "deploy").symlink_to(ROOT / "deploy")

    def step(self) -> None:
        self.cert_manager.step()
        super().step()

    def install(self, *scripts: str) -> None:
        """Runs commands that write values.yaml and install the chart. Claims a lease."""
        for script in scripts:
            self.assertNotIn("warning", self.sh(f"exec 2>&1; {script}").lower())
        self.values = yaml.safe_load(self.sh("cat values.yaml"))
        self.await_servers()
        notes = self.sh("helm get notes tenure -n tenure").split("Connect as an operator:")[1]
        # Without a kubelet, `kubectl port-forward` cannot work.
        login = notes.split("  kubectl -n tenure port-forward")[0].replace(
            "FOLDER", "~/tenure-keys"
        )
        endpoints = "export TENURE_ENDPOINTS=https://tenure.tenure.svc:7400"
        self.sh(f"{login}\n{endpoints}\nexport -p | grep TENURE_ >login")
        self.token = self.operator("tenure claim db/primary --ttl 1h --patience 60s").split()[0]

    def await_servers(self, count: int = 3) -> None:
        self.await_ready(count)
        self.await_service()

    def await_service(self) -> None:
        def is_current() -> bool:
            hosts = self.kubelet.hosts.read_text().splitlines()
            running = (self.kubelet.addresses[pod] for pod in self.kubelet.pods)
            return any(f"{address} tenure.tenure.svc" in hosts for address in running)

        self.until("the Service leads to a pod", is_current)

    def operator(self, script: str) -> str:
        return self.sh(f". ./login; {script}")

    def assert_held(self) -> None:
        self.await_service()
        self.operator(f"tenure check db/primary {self.token} --patience 60s")

    def roll(self, kind: str, **changes: object) -> None:
        """Upgrades the release. Every server must be replaced, and the lease must survive."""
        before = {pod["metadata"]["uid"] for pod in self.pods().values()}
        self.helm(**changes)

        def is_replaced() -> bool:
            servers = self.pods()
            self.assertGreaterEqual(len(servers), 2, "two servers are down at once")
            return before.isdisjoint(pod["metadata"]["uid"] for pod in servers.values())

        self.until("all servers are replaced", is_replaced)
        self.alongside(f"kubectl -n tenure rollout status {kind}/tenure")
        self.assert_held()

    def assert_refuses(self, *pods: str, message: str) -> None:
        self.until(f"{pods} start", lambda: set(pods) <= set(self.kubelet.pods))
        for pod in pods:
            container = self.kubelet.pods[pod]
            self.until(f"{pod} exits", container.runtime.poll)
            container.wait(3)
            self.assertIn(message, container.log.read_text())

    def create_backup_claim(self) -> None:
        spec = {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Gi"}}}
        claim = {"metadata": {"name": "backups"}, "spec": spec}
        self.api.call("POST", "/api/v1/namespaces/tenure/persistentvolumeclaims", claim)

    def assert_backups_work(self) -> None:
        """Runs the CronJob twice. Each run must leave a valid file with the lease."""
        for job in ("first", "second"):
            self.alongside(
                f"kubectl -n tenure create job {job} --from cronjob/tenure-backup;"
                f"kubectl -n tenure wait --for condition=Complete --timeout 80s job/{job}"
            )
            summary = json.loads(self.sh(f"tenure backup --check --json backups/{job}-*.backup"))
            self.assertEqual(summary["cluster"], self.values["clusterId"])
            self.assertGreaterEqual(summary["held"], 1)

    def lose_cluster_after_a_backup(self) -> str:
        """Returns the backup's name."""
        self.create_backup_claim()
        self.operator(
            "tenure token create backup --role backup |"
            " kubectl -n tenure create secret generic backup --from-file token=/dev/stdin"
        )
        self.helm(backup={"enabled": True, "claimName": "backups", "tokenSecret": "backup"})
        self.assert_backups_work()
        self.alongside(documented("Restore a backup")[0])
        self.assertEqual(len(self.api.items("persistentvolumeclaims")), 1)
        self.sh("rm -rf data-tenure-*")
        return self.sh("basename backups/first-*")

    def restore(self, file: str, cluster: str, flags: str = "") -> None:
        values = documented("Restore a backup", "yaml")[0].replace("NEW_ID", cluster)
        self.values |= yaml.safe_load(values.replace("OLD_ID", self.values["clusterId"]))
        self.values["firstStartUntil"] = from_now(-1)
        (self.folder / "values.yaml").write_text(json.dumps(self.values))
        self.alongside(documented("Restore a backup")[2].replace("FILE", f"{file} {flags}"))

    def assert_restored(self) -> None:
        """The operator still has the CA and the certificate from before the restore."""
        self.operator("tenure members resume-grants --patience 60s")
        token = self.operator("tenure claim other --ttl 1h --patience 60s").split()[0]
        self.assertGreater(int(token), int(self.token))
        self.sh(". ./login; tenure claim db/primary --holder other --ttl 1h", code=1)

    def assert_scrapes_work(self) -> None:
        """Scrapes each pod that the PodMonitor selects, with its settings."""

        def file(reference: dict[str, str]) -> str:
            path = self.folder / f"{reference['name']}.{reference['key']}"
            path.write_bytes(self.read("secret", reference["name"])[reference["key"]])
            return str(path)

        (monitor,) = self.api.items("podmonitors", "monitoring.coreos.com")
        (endpoint,) = monitor["spec"]["podMetricsEndpoints"]
        tls = endpoint["tlsConfig"]
        words = f"--cacert {file(tls['ca']['secret'])}"
        if "cert" in tls:
            words += f" --cert {file(tls['cert']['secret'])} --key {file(tls['keySecret'])}"
        else:
            words += f' --oauth2-bearer "$(cat {file(endpoint["authorization"]["credentials"])})"'
        pods = self.select(monitor["spec"]["selector"])
        self.assertEqual(pods, set(self.pods()))
        for pod in pods:
            port = self.kubelet.port(pod, endpoint["port"])
            host = f"{tls['serverName']}:{port}"
            metrics = self.sh(
                f"curl --fail-with-body --silent --show-error {words}"
                f" --resolve {host}:{self.kubelet.addresses[pod]}"
                f" {endpoint['scheme']}://{host}{endpoint['path']}"
            )
            self.assertIn("tenure_has_leader 1", metrics)

    def select(self, selector: dict[str, dict[str, str]]) -> set[str]:
        labels = ",".join(f"{key}={value}" for key, value in selector["matchLabels"].items())
        names = self.sh(f"kubectl -n tenure get pods -o name -l {labels}")
        return set(names.replace("pod/", "").split())

    def assert_example_fails_over(self) -> None:
        def holder() -> str:
            listed = self.operator("tenure list --prefix example/leader")
            return next((pod for pod in self.pods("example") if pod in listed), "")

        self.operator(documented("Connect a client")[0])
        pods = set(self.await_ready(2, "example"))
        self.until("an example pod leads", holder)
        first = holder()
        self.until("the other one waits", lambda: self.operator("tenure queue example/leader"))
        self.alongside(f"kubectl -n tenure delete pod {first}")
        self.until("the other one leads", lambda: {holder()} == pods - {first})
