"""A managed cluster under systemd, set up and repaired with the manual's commands."""

import json
import shutil
import time

import pytest
from rig import until
from rig.builds import BUILDS

from ..services.programs import PROGRAMS
from ..services.replicas import Replicas
from .hosts import (
    ADMIN_FILE,
    CREATE_TOKEN,
    FOUND,
    JOINS,
    USE_TOKEN,
    Site,
    join_command,
    network_of,
    scripts,
    wait_for_voters,
    with_access,
)
from .machine import Machine
from .prepare import WITH_RELEASE, build_debian_root
from .support import attempt

pytestmark = [
    *WITH_RELEASE,
    pytest.mark.prepare(call=build_debian_root),
    *BUILDS["go"],
    *BUILDS["node"],
]

LIFETIME_SECONDS = 20
RENEWALS = 3
#: Longer than the holders' ttl.
SURVIVAL_SECONDS = 6
CLOSED_PEER_PORT = """add table inet firewall
add chain inet firewall input { type filter hook input priority 0; }
add rule inet firewall input iifname eth0 tcp dport 7401 drop"""


def has_expired(machine: Machine) -> bool:
    files = [machine.root / f"etc/tenure/node/{name}.crt" for name in ("server", "peer")]
    checks = [attempt("openssl", "x509", "-checkend", "0", "-in", file) for file in files]
    return all("will expire" in check.stdout for check in checks)


class Managed(Site):
    def setUp(self) -> None:
        super().setUp()
        self.admin = with_access(self.a, ADMIN_FILE)
        #: By language, which is also the holder's namespace.
        self.holders: dict[str, Replicas] = {}

    def found(self, flags: str = "") -> str:
        """Starts the first member, and returns the invitation."""
        return self.a(FOUND.replace("--managed", f"--managed {flags}")).splitlines()[-1]

    def join(self, invitation: str) -> None:
        for machine, command in zip((self.b, self.c), JOINS.splitlines(), strict=True):
            machine(f"echo {invitation} | {command}")

    def issue_access(self, language: str, flags: str = "") -> str:
        """Gives a holder a new access file, and returns its path."""
        self.a(f"{CREATE_TOKEN.replace('prod', language)} {flags}")
        self.sh(f"mv {self.a.root}/billing.json .; mv billing.json {language}.json")
        return f"{self.folder}/{language}.json"

    def start_holders(self) -> None:
        for language, (_, command) in PROGRAMS.items():
            variables = {"TENURE_ACCESS_FILE": self.issue_access(language)}
            holder = Replicas(self.stack, [*self.resolver, *command], variables)
            holder.start()
            holder.wait(f"{language} leads", holder.terms)
            self.holders[language] = holder

    def assert_first_grants_last(self) -> None:
        """Both the holder and the cluster must still know the grant after a whole ttl."""
        end = time.monotonic() + SURVIVAL_SECONDS
        for language, holder in self.holders.items():
            holder.wait("a ttl has passed", lambda: time.monotonic() > end)
            terms = holder.terms()
            self.assertEqual([it.ended_at for it in terms], [None], language + holder.output())
            with_access(self.sh, f"{language}.json")(
                f"tenure check billing/leader {terms[0].token}"
            )

    def test_five_commands_secure_three_voters(self) -> None:
        lines = f"{FOUND}\n{JOINS}\n{CREATE_TOKEN}".splitlines()
        self.assertEqual(len([line for line in lines if not line.startswith("export ")]), 5)
        self.join(self.found())
        # A script does not pause here, and its file must still name the last member.
        self.a(CREATE_TOKEN)
        wait_for_voters(self.admin)
        shutil.copy(self.a.root / "billing.json", self.folder)
        self.assertEqual(self.sh(USE_TOKEN), "it works")

        access = json.loads((self.folder / "billing.json").read_text())
        name, *members = access["endpoints"]
        self.assertEqual(name, "https://lease.example:7400")
        self.assertCountEqual(members, [f"https://{it}.example:7400" for it in "abc"])
        (self.folder / "ca.crt").write_text(access["ca"])
        for endpoint in access["endpoints"]:
            self.sh(f"TENURE_ENDPOINTS={endpoint} {USE_TOKEN}")
            anonymous = f"curl --cacert ca.crt -o /dev/null -w %{{http_code}} {endpoint}/v1/leases"
            self.assertEqual(self.sh(anonymous), "401")
        for machine in self.machines:
            machine("systemctl is-enabled tenure")
            self.assertEqual(machine("stat -c %U /proc/$(pidof tenure)"), "tenure")
            find = "runuser -u tenure -- find /etc/tenure"
            self.assertEqual(machine(f"{find} -writable ! -path '/etc/tenure/node*'"), "")
            self.assertEqual(machine("find /etc/tenure -type f -perm /o=rw"), "")
        self.a(f"runuser -u tenure -- test ! -r {ADMIN_FILE}")

        (monitor,) = scripts("docs/guide/production.md#set-up-prometheus")
        self.a(f"{monitor}; ls monitoring/prometheus.yml monitoring/alerts.yml")

    def test_failed_join_keeps_its_invitation(self) -> None:
        # The invitation has two uses, and both are needed at the end.
        invitation = self.found()

        def assert_refused(host: str) -> None:
            self.assertIn(host, self.c(f"{join_command(host, invitation)} 2>&1", code=1))
            self.c("systemctl is-enabled tenure", code=1)

        def assert_joins(machine: Machine, host: str) -> None:
            machine(join_command(host, invitation))
            curl = f"curl --cacert {self.a.root}/etc/tenure/ca/client.crt -o /dev/null"
            self.assertEqual(self.sh(f"{curl} -w %{{http_code}} https://{host}:7400/readyz"), "200")

        for host in ("unknown.example", "a.example", "b.example", "lease.example"):
            assert_refused(host)
        assert_joins(self.b, "b.example")
        assert_refused("b.example")
        network_of(self.c)(f"nft '{CLOSED_PEER_PORT}'")
        assert_refused("c.example")
        network_of(self.c)("nft delete table inet firewall")
        assert_joins(self.c, "c.example")
        wait_for_voters(self.admin)

    def test_holders_outlast_renewals_an_expiry_and_a_new_disk(self) -> None:
        self.join(self.found(f"--certificate-lifetime {LIFETIME_SECONDS}s"))
        wait_for_voters(self.admin)
        self.sh(f"cp {self.a.root}{ADMIN_FILE} .")
        operator = with_access(self.sh, "admin.json")
        self.start_holders()

        for _ in range(RENEWALS):
            self.wait_for_renewals()
        self.assert_first_grants_last()
        for machine in self.machines:
            self.assertEqual(machine("systemctl show --value --property NRestarts tenure"), "0")

        # Each member stops once, so all holders reconnect, and each repaired member must vote.
        self.a("systemctl stop tenure")
        until("the certificates expire", lambda: has_expired(self.a))
        self.a("systemctl start tenure")
        wait_for_voters(operator)
        self.assert_first_grants_last()

        invite, join = scripts("docs/guide/operating.md#replace-a-voter")
        self.b("systemctl stop tenure; rm -r /var/lib/tenure; mkdir -p /var/lib/tenure/lost+found")
        self.b(f"echo {operator(invite)} | {join}")
        wait_for_voters(operator, without="2")
        self.wait_for_renewals()
        self.c("systemctl stop tenure")
        self.assert_first_grants_last()

    def test_holders_outlast_a_ca_rotation(self) -> None:
        """Follows docs/reference/security.md#replace-a-ca."""
        self.join(self.found())
        wait_for_voters(self.admin)
        self.start_holders()
        self.b("tenure init old --operator old --from /etc/tenure")
        old_operator = ". old/operator.env; tenure members list --ca /etc/tenure/ca/client.crt"
        self.b(old_operator)

        self.a("tenure ca add /etc/tenure")
        self.distribute("*.crt")
        for language in self.holders:
            self.issue_access(language)
        self.a("tenure ca switch /etc/tenure; systemctl restart tenure")
        self.assertIn("2, 3", self.admin("tenure ca retire /etc/tenure 2>&1", code=1))
        self.distribute("*.key")
        wait_for_voters(self.admin)
        self.assertNotIn("warning", self.admin("tenure ca retire /etc/tenure 2>&1"))
        self.distribute("*.crt")

        self.assertNotEqual(self.b.attempt(old_operator).returncode, 0)
        for machine in self.machines:
            wait_for_voters(self.admin)
            machine("systemctl restart tenure")
        self.assert_first_grants_last()

    def test_restored_cluster_is_managed(self) -> None:
        self.join(self.found())
        wait_for_voters(self.admin)
        self.admin("tenure backup tenure.backup; cp -a /etc/tenure tenure")
        before = int(self.admin("tenure claim late").split()[0])
        for machine in self.machines:
            machine("systemctl stop tenure")

        (restore,) = scripts("docs/reference/backup.md#without-managed-certificates")
        (install,) = scripts("docs/reference/backup.md#start-the-new-cluster")
        self.a(restore)
        self.a(install)
        for machine in (self.b, self.c):
            machine("\n".join(install.splitlines()[:2]))
        self.join(self.admin(FOUND.splitlines()[-1]))
        wait_for_voters(self.admin)
        self.admin("tenure members resume-grants")
        self.assertGreater(int(self.admin("tenure claim late").split()[0]), before)

    def wait_for_renewals(self) -> None:
        """Waits until every member serves another certificate."""
        old = {name: self.served_certificate(name) for name in "abc"}
        until("a renewal", lambda: all(self.served_certificate(it) != old[it] for it in old))

    def distribute(self, pattern: str) -> None:
        """Copies CA files from the first member, and waits until all members have loaded them."""
        count = "$(journalctl --unit tenure | grep -c 'configuration reloaded' || true)"
        for machine in (self.b, self.c):
            self.sh(f"cp {self.a.root}/etc/tenure/ca/{pattern} {machine.root}/etc/tenure/ca")
        for machine in self.machines:
            before = machine(f"echo {count}; systemctl reload tenure")
            machine.until(f"test {count} -gt {before}")
