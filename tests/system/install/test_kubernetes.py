"""The manifests in deploy/kubernetes, and the procedures of docs/reference/kubernetes.md.

These tests need no control plane. tests/system/kubernetes tests the placement of the pods.
"""

import json
import os
import shutil
import signal
import ssl
import tomllib

import kubernetes_validate  # type: ignore[import-untyped]
import pytest
from rig import ROOT, until

from .container import Container
from .kubelet import Files, Kubelet, Manifest, find, issue, render
from .prepare import WITH_RELEASE, install_kubectl
from .support import Case, output

pytestmark = [*WITH_RELEASE, pytest.mark.prepare(call=install_kubectl)]

MANIFESTS = ROOT / "deploy/kubernetes"
OLDEST_KUBERNETES = "1.31"


def validate(manifests: list[Manifest]) -> None:
    for manifest in manifests:
        if not manifest["apiVersion"].startswith("cert-manager.io/"):
            kubernetes_validate.validate(manifest, OLDEST_KUBERNETES, strict=True)


class Schema(Case):
    def test_manifests_match_the_schema_and_each_other(self) -> None:
        manifests = render(MANIFESTS / "first-start")
        validate(manifests)
        pod = find(manifests, "StatefulSet")["spec"]["template"]
        labels = pod["metadata"]["labels"]
        for kind in ("StatefulSet", "PodDisruptionBudget"):
            self.assertEqual(find(manifests, kind)["spec"]["selector"]["matchLabels"], labels)
        ports = {it["name"]: it["containerPort"] for it in pod["spec"]["containers"][0]["ports"]}
        for name in ("tenure", "tenure-peers"):
            service = find(manifests, "Service", name)["spec"]
            self.assertEqual(service["selector"], labels)
            for port in service["ports"]:
                self.assertEqual(ports[port["targetPort"]], port["port"])

        pod["spec"]["misspelt"] = True
        self.assertRaises(kubernetes_validate.ValidationError, validate, manifests)


class Prepare(Case):
    def test_wrong_pod_or_used_id_changes_nothing(self) -> None:
        shutil.copy(MANIFESTS / "prepare", self.folder)
        self.sh("./prepare cluster keys; ./prepare join keys 3 6; cp -r keys/secret before")
        for words in ("join keys tenure-4 4", "join keys 3 3", "join keys 4 6", "renew keys 9"):
            self.sh(f"./prepare {words}", code=2)
        self.sh("diff -r before keys/secret")

    def test_renewal_replaces_the_keys_only_with_the_ca(self) -> None:
        shutil.copy(MANIFESTS / "prepare", self.folder)
        self.sh("./prepare cluster keys; cp -r keys/secret before; ./prepare renew keys 2")
        changed = "diff -qr before keys/secret | cut -d' ' -f2 | xargs basename -a | xargs"
        self.assertEqual(self.sh(changed), "tenure-2.peer.crt tenure-2.server.crt")
        self.sh("tenure ca add keys; tenure ca switch keys")
        self.assertIn("delete pod tenure-2", self.sh("./prepare renew keys 2 2>&1"))
        self.assertLess({"tenure-2.peer.key", "tenure-2.server.key"}, set(self.sh(changed).split()))
        self.sh("mv keys/operator former-operator; tenure ca retire keys --force")
        self.sh("./prepare renew keys 2")
        for port in ("client", "peer"):
            self.assertEqual(self.sh(f"grep -c BEGIN keys/secret/{port}-ca.crt"), "1")


class Pods(Case):
    def setUp(self) -> None:
        super().setUp()
        self.kubelet = Kubelet(self.folder, self.secret)
        self.addCleanup(self.kubelet.close)
        shutil.copytree(MANIFESTS, self.folder / "k8s")
        self.sh("k8s/prepare cluster keys; ln -s keys/secret tenure-members")

    def secret(self, _kind: str, name: str) -> Files:
        """Each Secret is a folder with the same name."""
        return {file.name: file.read_bytes() for file in (self.folder / name).iterdir()}

    def apply(self, overlay: str) -> list[str]:
        """Uses the overlay for all later starts, and returns the names of its pods."""
        manifests = render(self.folder / "k8s" / overlay)
        stateful_set = find(manifests, "StatefulSet")
        self.namespace, self.set = stateful_set["metadata"]["namespace"], stateful_set["spec"]
        service = find(manifests, "Service", self.set["serviceName"])["spec"]
        # `start` behaves as Kubernetes does only with these settings.
        assert service["clusterIP"] == "None" and service["publishNotReadyAddresses"]
        assert self.set["podManagementPolicy"] == "Parallel"
        return [f"tenure-{self.set['ordinals']['start'] + n}" for n in range(self.set["replicas"])]

    def host(self, pod: str) -> str:
        return f"{pod}.{self.set['serviceName']}.{self.namespace}.svc"

    def start(self, pod: str) -> Container:
        """Does the work of the StatefulSet's controller, and of DNS."""
        spec = self.set["template"]["spec"]
        claims = [
            {"name": name, "persistentVolumeClaim": {"claimName": f"{name}-{pod}"}}
            for name in (it["metadata"]["name"] for it in self.set["volumeClaimTemplates"])
        ]
        container = self.kubelet.start(pod, {**spec, "volumes": spec["volumes"] + claims})
        self.kubelet.publish(
            {
                host: address
                for name, address in self.kubelet.addresses.items()
                for host in (self.host(name), f"{name}.{self.set['serviceName']}")
            }
        )
        return container

    def command(self, words: str, pod: str = "tenure-1") -> str:
        endpoint = f"https://{self.host(pod)}:{self.kubelet.port(pod, 'client')}"
        return f". keys/operator.env; tenure {words} --endpoints {endpoint} --patience 60s"

    def bootstrap(self) -> list[str]:
        pods = self.apply("first-start")
        for pod in pods:
            self.start(pod)
        self.kubelet.await_probe("readiness", *pods)
        self.token = self.sh(self.command("claim db/primary --ttl 1h")).split()[0]
        return self.apply("cluster")

    def assert_held(self, *pods: str) -> None:
        self.kubelet.await_probe("readiness", *pods)
        for pod in pods:
            self.sh(self.command(f"check db/primary {self.token}", pod))

    def assert_renewal_needs_no_restart(self, pod: str, certificate: str) -> None:
        def served() -> bytes:
            address = (self.host(pod), self.kubelet.port(pod, "client"))
            return ssl.PEM_cert_to_DER_cert(ssl.get_server_certificate(address))

        renewed = ssl.PEM_cert_to_DER_cert(self.sh(f"cat {certificate}"))
        self.assertNotEqual(served(), renewed)
        self.kubelet.update_volumes(pod)
        # Without the signal, the member would reload the files within a minute.
        os.kill(self.kubelet.pods[pod].pid, signal.SIGHUP)
        until("the new certificate is in use", lambda: served() == renewed)

    def assert_sees_only(self, pod: str, *keys: str) -> None:
        own = {(self.folder / key).read_bytes() for key in keys}
        self.assertEqual(self.kubelet.visible_keys(pod), own)

    def join(self, number: int, member: int, host: str) -> None:
        pod = f"tenure-{number}"
        self.sh(f"k8s/prepare join keys {number} {member}")
        container = self.start(pod)
        self.kubelet.await_probe("startup", pod)
        token = self.sh(self.command(f"members invite {member}"))
        address = f"{host}:{self.kubelet.port(pod, 'peer')}"
        output(
            container.exec(
                "tenure", "join", "--address", address, "--token", token, "--patience=60s"
            )
        )
        self.assert_held(pod)

    def test_lease_survives_a_rolling_update_and_a_full_stop(self) -> None:
        kubelet, pods = self.kubelet, self.bootstrap()
        for pod in pods:
            self.assert_sees_only(
                pod, f"keys/secret/{pod}.server.key", f"keys/secret/{pod}.peer.key"
            )
        self.sh("k8s/prepare renew keys 2")
        self.assert_renewal_needs_no_restart("tenure-2", "keys/secret/tenure-2.server.crt")
        for pod in reversed(pods):
            kubelet.pods[pod].stop()
            kubelet.delete(pod)
            self.start(pod)
            self.assert_held(pod)
        for pod in pods:
            kubelet.delete(pod)
        self.start(pods[0])
        # Kubernetes must not restart a member that only lacks a quorum.
        kubelet.await_probe("startup", pods[0])
        until("it misses its leader", lambda: not kubelet.probe(pods[0], "readiness"))
        self.assertTrue(kubelet.probe(pods[0], "liveness"))
        for pod in pods[1:]:
            self.start(pod)
        self.assert_held(*pods)

    def test_scaling_up_and_down(self) -> None:
        kubelet, pods = self.kubelet, self.bootstrap()
        for number in (4, 5):
            self.join(number, number, self.host(f"tenure-{number}"))
        for change in ("promote 4 5", "transfer-leadership 5", "drain 4", "drain 5"):
            self.sh.until(self.command(f"members {change}"))
        until("the service drops it", lambda: not kubelet.probe("tenure-5", "readiness"))
        self.sh.until(self.command("members remove 4 5"))
        for pod in ("tenure-4", "tenure-5"):
            kubelet.pods[pod].wait(3)
        self.assert_held(*pods)

    def test_voter_with_a_lost_volume_is_replaced(self) -> None:
        kubelet, pods = self.kubelet, self.bootstrap()
        kubelet.delete("tenure-3")
        shutil.rmtree(self.folder / "data-tenure-3")
        self.start("tenure-3").wait(3)
        kubelet.delete("tenure-3")
        self.join(3, 6, "tenure-3.tenure-peers")
        for change in ("replace 3 6", f"set-address 6 {self.host('tenure-3')}:7401"):
            self.sh.until(self.command(f"members {change}"))
        kubelet.delete(pods[0])
        self.assert_held(*pods[1:])

    def test_doctor_finds_a_firewall_in_one_direction(self) -> None:
        def results(pod: str) -> list[str]:
            report = json.loads(self.sh.attempt(self.command("doctor --json", pod)).stdout)
            return [it["severity"] for it in report["findings"] if it["check"].startswith("peer_")]

        self.bootstrap()
        until("all connections work", lambda: results("tenure-1") == ["ok"] * 4)
        rule = f"ip saddr {self.kubelet.addresses['tenure-2']} tcp dport 7401 drop"
        chain = f"chain input {{ type filter hook input priority 0; {rule}; }}"
        self.sh(f"ip netns exec tenure-1 nft 'table ip test {{ {chain}; }}'")
        # The order is: to and from the first other member, then to and from the second.
        until("1 reports it", lambda: results("tenure-1") == ["ok", "critical", "ok", "ok"])
        until("2 reports it", lambda: results("tenure-2") == ["critical", "unknown", "ok", "ok"])

    def test_certificates_as_requested_from_cert_manager(self) -> None:
        cluster = tomllib.loads(self.sh("cat keys/tenure.toml"))["cluster"]
        self.sh(f"sed -i s/CLUSTER_ID/{cluster}/ k8s/cert-manager/certificates.yaml")
        self.sh("sed -i 's/# - /- /' k8s/cluster/kustomization.yaml")
        self.sh("rm keys/secret/*.server.* keys/secret/*.peer.*")
        manifests = render(self.folder / "k8s/cluster")
        validate(manifests)
        self.issue_all(manifests)
        pods = self.bootstrap()
        self.assert_held(*pods)
        for pod in pods:
            self.assert_sees_only(pod, "tenure-server/tls.key", f"{pod}-peer/tls.key")
        self.issue_all(manifests)
        self.assert_renewal_needs_no_restart("tenure-2", "tenure-server/tls.crt")
        self.assert_sees_only("tenure-2", "tenure-server/tls.key", "tenure-2-peer/tls.key")

    def issue_all(self, manifests: list[Manifest]) -> None:
        authorities = {"tenure-client-ca": "client.crt", "tenure-peer-ca": "peer.crt"}
        for request in (it["spec"] for it in manifests if it["kind"] == "Certificate"):
            issuer = find(manifests, "Issuer", request["issuerRef"]["name"])["spec"]
            ca = self.folder / "keys/ca" / authorities[issuer["ca"]["secretName"]]
            secret = self.folder / request["secretName"]
            secret.mkdir(exist_ok=True)
            issue(request, secret / "tls.key", ca)
