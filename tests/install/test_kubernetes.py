"""The manifests in deploy/kubernetes, and the procedures of docs/kubernetes.md."""

import json
import shutil
import tomllib

import kubernetes_validate  # type: ignore[import-untyped]
from kubelet import Kubelet, Manifest, find, render
from support import ROOT, Case, output, until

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


class Pods(Case):
    def setUp(self) -> None:
        super().setUp()
        self.kubelet = Kubelet(self.folder)
        self.addCleanup(self.kubelet.close)
        shutil.copytree(MANIFESTS, self.folder / "k8s")
        self.sh("k8s/prepare cluster keys; ln -s keys/secret tenure-members")

    def command(self, words: str, pod: str = "tenure-1") -> str:
        endpoint = f"https://{self.kubelet.host(pod)}:{self.kubelet.ports['client']}"
        return f". keys/operator.env; tenure {words} --endpoints {endpoint} --patience 60s"

    def bootstrap(self) -> list[str]:
        pods = self.kubelet.apply(render(self.folder / "k8s/first-start"))
        for pod in pods:
            self.kubelet.start(pod)
        self.kubelet.await_probe("readiness", *pods)
        self.token = self.sh(self.command("claim db/primary --ttl 1h")).split()[0]
        return self.kubelet.apply(render(self.folder / "k8s/cluster"))

    def assert_held(self, *pods: str) -> None:
        self.kubelet.await_probe("readiness", *pods)
        for pod in pods:
            self.sh(self.command(f"check db/primary {self.token}", pod))

    def join(self, number: int, member: int, host: str) -> None:
        pod = f"tenure-{number}"
        self.sh(f"k8s/prepare join keys {number} {member}")
        container = self.kubelet.start(pod)
        self.kubelet.await_probe("startup", pod)
        token = self.sh(self.command(f"members invite {member}"))
        address = f"{host}:{self.kubelet.ports['peer']}"
        output(
            container.exec(
                "tenure", "join", "--address", address, "--token", token, "--patience=60s"
            )
        )
        self.assert_held(pod)

    def test_lease_survives_a_rolling_update_and_a_full_stop(self) -> None:
        kubelet, pods = self.kubelet, self.bootstrap()
        self.sh("k8s/prepare renew keys 2")
        for pod in reversed(pods):
            kubelet.pods[pod].stop()
            kubelet.delete(pod)
            kubelet.start(pod)
            self.assert_held(pod)
        for pod in pods:
            kubelet.delete(pod)
        kubelet.start(pods[0])
        # Kubernetes must not restart a member that only lacks a quorum.
        kubelet.await_probe("startup", pods[0])
        until("it misses its leader", lambda: not kubelet.probe(pods[0], "readiness"))
        self.assertTrue(kubelet.probe(pods[0], "liveness"))
        for pod in pods[1:]:
            kubelet.start(pod)
        self.assert_held(*pods)

    def test_scaling_up_and_down(self) -> None:
        kubelet, pods = self.kubelet, self.bootstrap()
        for number in (4, 5):
            self.join(number, number, kubelet.host(f"tenure-{number}"))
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
        kubelet.start("tenure-3").wait(3)
        kubelet.delete("tenure-3")
        self.join(3, 6, "tenure-3.tenure-peers")
        for change in ("replace 3 6", f"set-address 6 {kubelet.host('tenure-3')}:7401"):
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
        self.sh("sed -i 's/^# components/components/' k8s/cluster/kustomization.yaml")
        self.sh("rm keys/secret/*.server.* keys/secret/*.peer.*")
        manifests = render(self.folder / "k8s/cluster")
        validate(manifests)
        for request in (it["spec"] for it in manifests if it["kind"] == "Certificate"):
            self.issue(request, find(manifests, "Issuer", request["issuerRef"]["name"]))
        self.assert_held(*self.bootstrap())

    def issue(self, request: Manifest, issuer: Manifest) -> None:
        """Issues a Certificate with openssl, because cert-manager needs a Kubernetes cluster."""
        authorities = {"tenure-client-ca": "keys/ca/client", "tenure-peer-ca": "keys/ca/peer"}
        ca, secret = authorities[issuer["spec"]["ca"]["secretName"]], request["secretName"]
        names = [f"DNS:{name}" for name in request.get("dnsNames", [])]
        names += [f"URI:{uri}" for uri in request.get("uris", [])]
        usages = [it.replace(" auth", "Auth") for it in request["usages"] if it.endswith(" auth")]
        self.sh(
            f"mkdir {secret}; openssl ecparam -genkey -name prime256v1 -noout -out {secret}/tls.key; "
            f"openssl req -config /dev/null -subj / -days 90 -CA {ca}.crt -CAkey {ca}.key"
            f" -key {secret}/tls.key -out {secret}/tls.crt"
            f" -addext 'subjectAltName=critical,{','.join(names)}'"
            f" -addext extendedKeyUsage={','.join(usages)}"
        )
