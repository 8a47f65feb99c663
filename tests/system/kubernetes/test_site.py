"""The values that adapt the chart to a site's policies, on both stores."""

import json

from ..install.kubelet import Manifest, find
from .case import ClusterCase
from .prepare import WITH_KUBERNETES
from .running import RunningCase, documented

pytestmark = WITH_KUBERNETES

ENABLED = {"enabled": True}
RESTRICTED = {"allowPrivilegeEscalation": False, "capabilities": {"drop": ["ALL"]}}


class Raft(ClusterCase):
    def setUp(self) -> None:
        super().setUp()
        self.values |= {
            "certManager": ENABLED,
            "networkPolicy": ENABLED,
            "example": ENABLED,
            "backup": ENABLED | {"claimName": "backups"},
        }

    def objects(self, kinds: str) -> list[Manifest]:
        return list(json.loads(self.sh(f"kubectl -n tenure get {kinds} -o json"))["items"])

    def templates(self) -> list[Manifest]:
        """The pod templates of the servers, the example and the backups, in this order."""
        specs = [it["spec"] for it in self.objects("statefulsets,deployments,cronjobs")]
        server, example, backup = specs
        return [server["template"], example["template"], backup["jobTemplate"]["spec"]["template"]]

    def test_upgrade_applies_the_sites_values(self) -> None:
        self.helm()
        self.assert_all_pods_follow_policies()
        self.assert_servers_take_additions()
        self.assert_etcd_port_is_exposed()

    def assert_all_pods_follow_policies(self) -> None:
        self.helm(
            openShift=True,
            podSecurityContext={"supplementalGroups": [1000680000]},
            securityContext={"readOnlyRootFilesystem": False},
            commonLabels={"team": "a"},
            podLabels={"tier": "1"},
            serviceAccount={"create": True, "annotations": {"role": "b"}},
        )
        for template in self.templates():
            labels = template["metadata"]["labels"]
            self.assertEqual((labels["team"], labels["tier"]), ("a", "1"))
            pod = template["spec"]
            self.assertFalse({"runAsUser", "runAsGroup", "fsGroup"} & set(pod["securityContext"]))
            self.assertEqual(pod["securityContext"]["supplementalGroups"], [1000680000])
            security = pod["containers"][0]["securityContext"]
            self.assertEqual(security, RESTRICTED | {"readOnlyRootFilesystem": False})
            self.assertEqual(pod["serviceAccountName"], "tenure")
        (account,) = self.objects("serviceaccounts -l team=a")
        self.assertEqual(account["metadata"]["annotations"]["role"], "b")
        self.assertEqual(self.objects("services,statefulsets,certificates -l team!=a"), [])

    def assert_servers_take_additions(self) -> None:
        container = {"image": "a", "securityContext": RESTRICTED}
        variable = {"name": "TZ", "value": "UTC"}
        volume = {"name": "logs", "emptyDir": {}}
        mount = {"name": "logs", "mountPath": "/logs"}
        self.helm(
            extraEnv=[variable],
            extraVolumes=[volume],
            extraVolumeMounts=[mount],
            extraContainers=[container | {"name": "shipper"}],
            extraInitContainers=[container | {"name": "setup"}],
            serviceAccount={"name": "given"},
            caBundles={"client": "cas"},
        )
        pod = self.templates()[0]["spec"]
        names = [it["name"] for it in pod["initContainers"] + pod["containers"]]
        self.assertEqual(names, ["setup", "tenure", "shipper"])
        self.assertIn(variable, pod["containers"][0]["env"])
        self.assertIn(mount, pod["containers"][0]["volumeMounts"])
        self.assertIn(volume, pod["volumes"])
        self.assertEqual(pod["serviceAccountName"], "given")

    def assert_etcd_port_is_exposed(self) -> None:
        fields = {"type": "LoadBalancer", "loadBalancerSourceRanges": ["10.0.0.0/8"]}
        self.helm(etcd=ENABLED, service=fields | {"annotations": {"internal": "true"}})
        services = self.objects("services")
        service = find(services, "Service")
        self.assertEqual({field: service["spec"][field] for field in fields}, fields)
        self.assertEqual(service["metadata"]["annotations"]["internal"], "true")
        for service in services:
            self.assertIn(2379, [it["port"] for it in service["spec"]["ports"]])
        (policy,) = self.objects("networkpolicies")
        ports = [[it["port"] for it in rule["ports"]] for rule in policy["spec"]["ingress"]]
        self.assertEqual(ports, [["peer"], ["client", "etcd"]])


class PostgreSql(Raft):
    def setUp(self) -> None:
        super().setUp()
        self.values |= {"store": "postgresql", "postgresql": {"secretName": "database"}}


class Running(RunningCase):
    def test_servers_with_another_user_trust_a_second_ca_and_serve_etcd(self) -> None:
        user = 1000680000
        self.kubelet.image.process["user"] = {"uid": user, "gid": user}
        keys, secrets, install = documented("Install with your own Secrets")
        self.sh(keys + secrets)
        cluster = self.sh("grep ^cluster tenure-keys/tenure.toml").split('"')[1]
        self.sh(
            "tenure init second; for port in client peer; do"
            " cat tenure-keys/ca/$port.crt second/ca/$port.crt >ca.crt;"
            " kubectl -n tenure create configmap $port --from-file ca.crt; done;"
            "openssl req -x509 -config /dev/null -newkey rsa:2048 -noenc -subj /CN=b"
            " -keyout b.key -out b.crt -CA second/ca/client.crt -CAkey second/ca/client.key"
            f" -addext subjectAltName=URI:tenure://{cluster}/operator/b"
        )
        values = (
            f"podSecurityContext: {{runAsUser: {user}, runAsGroup: {user}, fsGroup: {user}}}\n"
            "caBundles: {client: client, peer: peer}\n"
            "etcd: {enabled: true}"
        )
        self.install(install.replace("\nEND\n", f"\n{values}\nEND\n"))

        curl = (
            "curl -sS --fail-with-body --cacert tenure-keys/ca/client.crt --cert b.crt --key b.key"
        )
        listed = self.sh(f"{curl} -d {{}} https://tenure.tenure.svc:2379/v3/cluster/member/list")
        urls = [url for member in json.loads(listed)["members"] for url in member["clientURLs"]]
        self.assertEqual(len(urls), 3)
        for url in urls:
            self.sh(f"""{curl} -d '{{"key": "YQ=="}}' {url}/v3/kv/range""")

        self.operator(
            "tenure token create backup --role backup |"
            " kubectl -n tenure create secret generic backup --from-file token=/dev/stdin"
        )
        self.create_backup_claim()
        self.helm(backup=ENABLED | {"claimName": "backups", "tokenSecret": "backup"})
        self.assert_backups_work()
