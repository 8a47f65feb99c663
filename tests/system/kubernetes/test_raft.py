"""The chart with Raft: real Helm and controllers, and each pod as a process."""

import os
import shutil
import signal
import ssl

import pytest
import yaml

from ..install.support import output
from .bindings import BindingsCase
from .case import from_now
from .prepare import WITH_KUBERNETES
from .running import documented

pytestmark = WITH_KUBERNETES

PODS = ("tenure-1", "tenure-2", "tenure-3")


class Raft(BindingsCase):
    def lose_volumes(self, *pods: str) -> None:
        """Restarts the pods with empty volumes."""
        self.sh(f"kubectl -n tenure delete pods --wait=false {' '.join(pods)}")
        for pod in pods:
            self.kubelet.delete(pod)
            shutil.rmtree(self.folder / f"data-{pod}")

    def join(self, pod: str, member: int, host: str) -> None:
        self.until(
            f"{pod} runs", lambda: pod in self.kubelet.pods and self.kubelet.probe(pod, "startup")
        )
        self.until(f"{pod} has its name", lambda: self.resolves(host, pod))
        token = self.operator(f"tenure members invite {member} --patience 60s")
        words = ("--address", f"{host}:7401", "--token", token, "--patience=60s")
        output(self.kubelet.pods[pod].exec("tenure", "join", *words))

    def resolves(self, host: str, pod: str) -> bool:
        return f"{self.kubelet.addresses[pod]} {host}\n" in self.kubelet.hosts.read_text()

    def change_members(self, change: str) -> None:
        script = f". ./login; tenure members {change}"
        self.until(script, lambda: self.sh.attempt(script).returncode == 0)

    def assert_pods_see_only_their_keys(self) -> None:
        for pod in self.pods():
            own = {self.read("secret", f"{pod}-{port}")["tls.key"] for port in ("server", "peer")}
            self.assertEqual(self.kubelet.visible_keys(pod), own)

    @pytest.mark.first_lease
    def test_cluster_upgrades_and_refuses_emptied_volumes(self) -> None:
        self.install(*documented("Install with your own Secrets"))
        self.assert_pods_see_only_their_keys()
        keys = self.kubelet.visible_keys("tenure-1")
        self.sh(documented("Install with your own Secrets")[1])
        # The pods must not depend on the deadline once they have data.
        self.roll("statefulset", firstStartUntil=from_now(-1))
        self.assertTrue(keys.isdisjoint(self.kubelet.visible_keys("tenure-1")))
        self.lose_volumes(*PODS)
        self.assert_refuses(*PODS, message="--first-start")

    def test_one_lost_volume_is_refused_before_the_deadline_and_replaced(self) -> None:
        self.install(*documented("Install with cert-manager"))
        self.lose_volumes("tenure-1")
        # The rest of the message depends on whether the member or the leader makes contact first.
        self.assert_refuses("tenure-1", message="member 1 has an empty data folder, but member")
        others = {pod: self.kubelet.pods[pod] for pod in PODS[1:]}

        self.assertIn("helm rollback", self.helm(raft={"memberIds": {"1": 6}}))
        self.step()
        self.sh("kubectl -n tenure delete pvc/data-tenure-1 --wait=false")
        self.lose_volumes("tenure-1")
        self.join("tenure-1", 6, "tenure-1.tenure-peers")
        self.await_servers()
        self.change_members("replace 1 6")
        self.change_members("set-address 6 tenure-1.tenure-peers.tenure.svc:7401")
        self.assertEqual({pod: self.kubelet.pods[pod] for pod in others}, others)
        self.change_members("transfer-leadership 6")
        self.assert_held()
        self.assert_upgrade_repairs_a_rollback()

    def assert_upgrade_repairs_a_rollback(self) -> None:
        self.sh("helm rollback tenure 1 -n tenure")
        self.alongside("kubectl -n tenure delete pod/tenure-1")
        self.until("the pod starts", lambda: "tenure-1" in self.kubelet.pods)
        container = self.kubelet.pods["tenure-1"]
        self.until("the pod exits", container.runtime.poll)
        self.assertIn("this is member 6", container.log.read_text())

        self.helm()
        self.step()
        self.alongside("kubectl -n tenure delete pod/tenure-1")
        self.await_servers()
        self.change_members("transfer-leadership 6")
        self.assert_held()

    def replace_third_pod(self, lost: int, member: int) -> None:
        others = {pod: self.kubelet.pods[pod] for pod in PODS[:2]}
        self.sh(documented("Replace a lost volume")[0].replace("member=6", f"member={member}"))
        self.step()
        self.sh("kubectl -n tenure delete pvc/data-tenure-3 --wait=false")
        self.lose_volumes("tenure-3")
        self.join("tenure-3", member, "tenure-3.tenure-peers")
        self.await_servers()
        self.change_members(f"replace {lost} {member}")
        self.change_members(f"set-address {member} tenure-3.tenure-peers.tenure.svc:7401")
        self.assertEqual({pod: self.kubelet.pods[pod] for pod in others}, others)

    def assert_third_pod_survives_rollback(self, revision: int, member: int) -> None:
        self.sh(f"helm rollback tenure {revision} -n tenure")
        self.step()
        self.alongside("kubectl -n tenure delete pod/tenure-3")
        self.await_servers()
        self.change_members(f"transfer-leadership {member}")
        self.assert_held()

    def test_successors_survive_rollbacks_with_cert_manager(self) -> None:
        self.install(*documented("Install with cert-manager"))
        self.replace_third_pod(lost=3, member=6)
        self.helm(raft={"memberIds": {"3": 6}})
        self.assert_third_pod_survives_rollback(revision=1, member=6)
        self.replace_third_pod(lost=6, member=7)
        self.assert_third_pod_survives_rollback(revision=2, member=7)
        self.kubelet.update_volumes("tenure-1")
        keys = self.kubelet.visible_keys("tenure-3")
        self.assertTrue(keys.isdisjoint(self.kubelet.visible_keys("tenure-1")))

    def test_successor_survives_a_rollback_with_given_secrets(self) -> None:
        keys, secrets, install = documented("Install with your own Secrets")
        self.install(keys, secrets, install)
        self.sh(secrets.replace("in 1 2 3", "in 3").replace("member=$pod", "member=6"))
        self.replace_third_pod(lost=3, member=6)
        self.helm(networkPolicy={"enabled": True})
        self.assert_third_pod_survives_rollback(revision=1, member=6)

    def test_cluster_grows_to_five_voters(self) -> None:
        self.install(*documented("Install with cert-manager"))
        self.helm(**yaml.safe_load(documented("Scale a Raft cluster", "yaml")[0]))
        for number in (4, 5):
            self.join(f"tenure-{number}", number, f"tenure-{number}.tenure-peers.tenure.svc")
        self.alongside("kubectl -n tenure rollout status statefulset/tenure")
        self.await_servers(5)
        self.change_members("promote 4 5")
        self.change_members("transfer-leadership 5")
        self.assert_held()
        self.assert_pods_see_only_their_keys()

    def assert_restored_cluster_grows(self) -> None:
        self.await_servers(1)
        self.assert_restored()
        for number in (2, 3):
            self.join(f"tenure-{number}", number, f"tenure-{number}.tenure-peers.tenure.svc")
        self.await_servers()
        self.change_members("promote 2 3")
        self.change_members("transfer-leadership 3")

    def test_restore_keeps_the_ca_from_cert_manager(self) -> None:
        self.install(*documented("Install with cert-manager"))
        ca = self.read("secret", "tenure-client-ca")["ca.crt"]
        self.restore(self.lose_cluster_after_a_backup(), "ab" * 16)
        self.step()
        self.assertEqual(self.read("secret", "tenure-client-ca")["ca.crt"], ca)
        # A pod that starts before its new certificate exists exits, and a kubelet restarts it.
        for pod in set(PODS) & set(self.kubelet.pods):
            self.sh(f"kubectl -n tenure delete pod {pod} --wait=false")
            self.kubelet.delete(pod)
        self.assert_restored_cluster_grows()
        self.assertNotIn("backup", self.operator("tenure token list"))

    def test_restore_keeps_given_cas_and_tokens(self) -> None:
        self.install(*documented("Install with your own Secrets"))
        file = self.lose_cluster_after_a_backup()
        printed = self.sh(documented("Restore a backup")[1].replace("FILE", f"backups/{file}"))
        self.sh(documented("Install with your own Secrets")[1])
        self.sh("sed -i s,tenure-keys/,tenure-keys.old/, login")
        self.restore(file, printed.split('"')[1], "--set restore.keepTokens=true")
        self.assert_restored_cluster_grows()
        self.assertIn("backup", self.operator("tenure token list"))

    def test_options_and_renewal_with_cert_manager(self) -> None:
        self.install(*documented("Install with cert-manager"))
        self.create_backup_claim()
        enabled = {"enabled": True}
        backup = enabled | {"claimName": "backups"}
        self.helm(backup=backup, podMonitor=enabled, networkPolicy=enabled, example=enabled)
        self.assert_backups_work()
        self.assert_scrapes_work()
        self.assert_example_fails_over()

        (policy,) = (it["spec"] for it in self.api.items("networkpolicies", "networking.k8s.io"))
        sources = {rule["ports"][0]["port"]: rule["from"] for rule in policy["ingress"]}
        self.assertEqual(self.select(policy["podSelector"]), set(PODS))
        self.assertEqual([self.select(it["podSelector"]) for it in sources["peer"]], [set(PODS)])
        own_clients = {*self.pods("backup"), *self.pods("example")}
        self.assertLess(own_clients, self.select(sources["client"][0]["podSelector"]))

        def served() -> str:
            return ssl.get_server_certificate((self.kubelet.addresses["tenure-2"], 7400))

        before = served()
        del self.cert_manager.issued["tenure-2-server"]
        self.step()
        self.kubelet.update_volumes("tenure-2")
        # Without the signal, the member would reload the files within a minute.
        os.kill(self.kubelet.pods["tenure-2"].pid, signal.SIGHUP)
        self.until("the renewed certificate is in use", lambda: served() != before)

    def test_bindings_admit_service_accounts_and_certificates(self) -> None:
        self.install(self.script_with_bindings())
        self.assert_bindings_work()
