"""What `helm template` makes of the values. These tests need no control plane."""

import json
import tomllib

import yaml
from rig import ROOT

from ..install.kubelet import Manifest, find
from ..install.support import Case, Result, output
from .case import CHART, required_values
from .prepare import WITH_HELM

pytestmark = WITH_HELM

ENABLED = {"enabled": True}
EVERYTHING = {
    "certManager": ENABLED,
    "networkPolicy": ENABLED,
    "podMonitor": ENABLED,
    "prometheusRule": ENABLED,
    "example": ENABLED,
    "backup": ENABLED | {"claimName": "backups"},
}
RESTORE: Manifest = {"restore": {"file": "a"}, "formerClusterIds": ["a" * 32]}
SUCCESSOR: Manifest = {"successor": {"pod": 3, "member": 6}}
ROLE = {"role": "app", "namespace": "a", "name": "b"}
ACCOUNT = ROLE | {"subject": "system:serviceaccount:a:b"}
MISTAKES: list[tuple[Manifest, str]] = [
    ({"clusterId": "abc"}, 'clusterId is "abc"'),
    ({"firstStartUntil": ""}, 'firstStartUntil is ""'),
    ({"firstStartUntil": "tomorrow"}, 'firstStartUntil is "tomorrow"'),
    ({"firstStartUntil": "2026-02-30"}, 'firstStartUntil is "2026-02-30"'),
    ({"firstStartUntil": "2026-02-03T12:00:00"}, "RFC 3339"),
    ({"clusterId": 10**31}, "clusterId is a number"),
    ({"image": {"repository": "a", "tag": 1234567}}, "image.tag is a number"),
    ({"image": {"repository": "a.example:5000/b:1"}}, "move that to image.tag"),
    ({"image": {"repository": "a@sha256:00"}}, "TAG@sha256:DIGEST"),
    ({"settings": {"listen": "[::]:9000"}}, "end it with :7400"),
    ({"image": {}}, "image.repository is empty"),
    ({"fullnameOverride": "x" * 46}, "at most 45"),
    ({"replica": 3}, "'replica' not allowed"),
    ({"store": "etcd"}, "/store"),
    ({"store": "postgresql"}, "postgresql.secretName is empty"),
    ({"replicas": 1}, "lower raft.initialVoters"),
    ({"replicas": 4}, "no id for pod 4"),
    ({"raft": {"initialVoters": 2}}, "/raft/initialVoters"),
    ({"raft": {"memberIds": {"3": 2}}}, "pod 3 the id 2, which is taken"),
    ({"raft": {"memberIds": {"2": 6, "3": 6}}}, "pod 3 the id 6, which is taken"),
    ({"settings": {"peer.tls.key": "/key"}}, "settings has peer.tls.key"),
    ({"backup": ENABLED | {"tokenSecret": "a"}}, "backup.claimName is empty"),
    ({"backup": ENABLED | {"claimName": "a"}}, "backup.tokenSecret is empty"),
    ({"commonLabels": {"app.kubernetes.io/name": "a"}}, "commonLabels has app.kubernetes.io/name"),
    ({"podLabels": {"app.kubernetes.io/component": "a"}}, "podLabels has app.kubernetes.io/"),
    ({"extraEnv": [{"name": "TENURE_DATA", "value": "/a"}]}, "extraEnv has TENURE_DATA"),
    ({"extraEnv": [{"name": "TENURE_MEMBER", "value": "1"}]}, "extraEnv has TENURE_MEMBER"),
    ({"etcd": ENABLED, "settings": {"etcd.listen": "[::]:1"}}, "end it with :2379"),
    ({"caBundles": {"client": "a", "peer": "a"}}, 'caBundles.peer and client are both "a"'),
    ({"clusterId": "a" * 32, "formerClusterIds": ["a" * 32]}, "needs a new id"),
    (RESTORE | {"formerClusterIds": []}, "formerClusterIds is empty"),
    (RESTORE, "backup.claimName is empty"),
    (RESTORE | {"backup": {"claimName": "a"}}, "set raft.initialVoters to 1"),
    ({"successor": {"pod": 3}}, "/successor"),
    ({"successor": {"pod": 4, "member": 6}}, "successor.pod is 4"),
    ({"successor": {"pod": 3, "member": 3}}, "successor.member is 3, which is taken"),
    (SUCCESSOR | {"raft": {"memberIds": {"2": 6}}}, "successor.member is 6, which is taken"),
    ({"bindings": [ROLE]}, "bindings[0] needs exactly one"),
    ({"bindings": [ROLE | {"commonName": "a"}]}, "'commonName' not allowed"),
    ({"bindings": [ROLE | {"common_name": "a", "ca": "a.crt"}]}, "/bindings/0/ca"),
    ({"bindings": [ACCOUNT, ROLE | {"subject": "repo:a"}]}, "bindings[1] needs issuer"),
    ({"bindings": [ACCOUNT | {"keys_ca": "/etc/tenure/bindings/a"}]}, "bindingsConfigMap is empty"),
    ({"bindings": [ACCOUNT], "settings": {"auth.bindings": "[]"}}, "settings has auth.bindings"),
    ({"podMonitor": ENABLED}, "podMonitor.tokenSecret is empty"),
    (
        {"certManager": {"clientIssuer": {"name": "a"}, "peerIssuer": {"name": "a"}}},
        'are both "a"',
    ),
]


class Values(Case):
    def setUp(self) -> None:
        super().setUp()
        self.required = required_values()

    def helm(self, words: str, values: Manifest) -> Result:
        (self.folder / "values.yaml").write_text(json.dumps(self.required | values))
        return self.sh.attempt(f"HOME=$PWD helm {words} {CHART} -f values.yaml")

    def render(self, values: Manifest, release: str = "tenure") -> list[Manifest]:
        return list(yaml.safe_load_all(output(self.helm(f"template {release}", values))))

    def test_mistakes_are_named(self) -> None:
        for values, message in MISTAKES:
            with self.subTest(values):
                result = self.helm("template tenure", values)
                output(result, code=1)
                self.assertIn(message, result.stderr)

    def test_rendering_is_repeatable_and_has_no_hooks(self) -> None:
        output(self.helm("lint --strict", EVERYTHING))
        first = output(self.helm("template tenure", EVERYTHING))
        upgrade = output(self.helm("template tenure --is-upgrade --no-hooks", EVERYTHING))
        self.assertEqual(first, upgrade)

    def test_cluster_that_grew_from_one_voter_cannot_start_again(self) -> None:
        def may_start(replicas: int, raft: Manifest) -> bool:
            manifests = self.render({"replicas": replicas, "raft": raft})
            pod = find(manifests, "StatefulSet")["spec"]["template"]["spec"]
            return "--first-start-until" in pod["containers"][0]["args"]

        self.assertTrue(may_start(1, {"initialVoters": 1}))
        self.assertTrue(may_start(4, {"memberIds": {"4": 4}}))
        self.assertFalse(may_start(3, {"initialVoters": 1, "memberIds": {"2": 2, "3": 3}}))

    def test_rules_have_all_alerts_and_watch_the_backup_job(self) -> None:
        manifests = self.render(EVERYTHING, "tenure -n 7")
        *alerts, ages = find(manifests, "PrometheusRule")["spec"]["groups"]
        source = yaml.safe_load((ROOT / "deploy/prometheus/alerts.yml").read_text())
        self.assertEqual(alerts, source["groups"])
        (age,) = ages["rules"]
        self.assertIn(age["record"], str(alerts))
        job = find(manifests, "CronJob", "tenure-backup")["metadata"]["name"]
        self.assertEqual(age["labels"], {"namespace": "7", "cronjob": job})

    def test_eight_backups_are_kept_by_default(self) -> None:
        job = find(self.render(EVERYTHING), "CronJob", "tenure-backup")
        self.assertIn("'--keep', '8'", str(job))
        manifests = self.render(EVERYTHING | {"backup": ENABLED | {"claimName": "a", "keep": 0}})
        self.assertNotIn("--keep", str(find(manifests, "CronJob", "tenure-backup")))

    def test_upgrade_refuses_a_restore(self) -> None:
        result = self.helm("template tenure --is-upgrade", RESTORE)
        self.assertIn("restore.file is set", result.stderr)

    def test_upgrade_refuses_a_successor(self) -> None:
        result = self.helm("template tenure --is-upgrade", SUCCESSOR)
        self.assertIn("successor is set", result.stderr)

    def test_another_cluster_ignores_a_successor(self) -> None:
        (successor,) = self.render(SUCCESSOR, "tenure -s templates/successor.yaml")
        name = successor["metadata"]["name"]
        self.assertIn(name, str(self.render({})))
        self.assertNotIn(name, str(self.render({"clusterId": "a" * 32})))

    def test_cas_outlast_two_restores(self) -> None:
        ids = {"clusterId": "b" * 32, "formerClusterIds": [self.required["clusterId"], "a" * 32]}
        first = self.render(EVERYTHING)
        third = self.render(EVERYTHING | ids)
        for name in ("tenure-client-ca", "tenure-peer-ca"):
            self.assertEqual(find(first, "Certificate", name), find(third, "Certificate", name))

    def test_condition_of_a_parent_chart_is_accepted(self) -> None:
        self.assertEqual(self.render(ENABLED), self.render({}))

    def test_releases_in_one_namespace_share_no_name(self) -> None:
        one, two = (
            {(it["kind"], it["metadata"]["name"]) for it in self.render(EVERYTHING, release)}
            for release in ("one", "two")
        )
        self.assertIn(("StatefulSet", "one-tenure"), one)
        self.assertEqual(one & two, set())

    def test_given_issuers_replace_the_charts_cas(self) -> None:
        client, peer = {"name": "a", "kind": "ClusterIssuer"}, {"name": "b"}
        manifests = self.render(
            {"certManager": ENABLED | {"clientIssuer": client, "peerIssuer": peer}}
        )
        self.assertNotIn("Issuer", [it["kind"] for it in manifests])
        for name, issuer in (("1-server", client), ("operator", client), ("1-peer", peer)):
            request = find(manifests, "Certificate", f"tenure-{name}")["spec"]
            self.assertEqual(request["issuerRef"], issuer)

    def test_settings_and_placement_reach_the_pods(self) -> None:
        settings = {"limits.connections": 1_000_000, "tls.resumption": False, "log.format": "text"}
        fields = {
            "nodeSelector": {"pool": "a"},
            "tolerations": [{"operator": "Exists"}],
            "priorityClassName": "high",
        }
        manifests = self.render({"settings": settings, "placement": fields | {"minZones": 3}})
        pod = find(manifests, "StatefulSet")["spec"]["template"]["spec"]
        self.assertEqual({field: pod[field] for field in fields}, fields)
        self.assertEqual(pod["topologySpreadConstraints"][0]["minDomains"], 3)
        env = {it["name"]: it.get("value") for it in pod["containers"][0]["env"]}
        names = ("LIMITS_CONNECTIONS", "TLS_RESUMPTION", "LOG_FORMAT")
        self.assertEqual([env[f"TENURE_{name}"] for name in names], ["1000000", "false", "text"])

    def test_only_the_api_server_gets_the_pods_token(self) -> None:
        other = ACCOUNT | {"issuer": 'a"\\', "audience": "b", "keys": "https://a.example/?b&c"}
        self.assertNotIn("serviceAccountToken", str(self.render({"bindings": [other]})))
        manifests = self.render({"bindings": [ACCOUNT | {"issuer": "own"}, other]})
        pod = find(manifests, "StatefulSet")["spec"]["template"]["spec"]
        env = {it["name"]: it.get("value") for it in pod["containers"][0]["env"]}
        first, second = tomllib.loads(f"list = {env['TENURE_AUTH_BINDINGS']}")["list"]
        self.assertEqual(first["issuer"], "own")
        self.assertIn("keys_token_file", first)
        self.assertEqual(second, other)
