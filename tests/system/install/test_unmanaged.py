"""A cluster whose CA keys stay on a workstation, with the manual's commands."""

import pytest
from rig import until

from .hosts import Site, scripts, wait_for_voters, with_access
from .prepare import WITH_RELEASE, build_debian_root

pytestmark = [*WITH_RELEASE, pytest.mark.prepare(call=build_debian_root)]

PAGE = "docs/reference/certificates.md"


class Unmanaged(Site):
    def setUp(self) -> None:
        super().setUp()
        create, install = scripts(f"{PAGE}#keys-off-the-servers")
        self.sh(create)
        for number, machine in enumerate(self.machines, start=1):
            self.sh(f"mv tenure-{number} {machine.root}/")
            machine(install)
        self.operator = with_access(self.sh, "tenure/operator/admin.json")
        wait_for_voters(self.operator)
        token = self.operator("tenure claim db --ttl 1h").split()[0]
        self.is_held = f"tenure check db {token}"

    def test_operator_renews_and_replaces_a_member(self) -> None:
        renew, install, renew_operator = scripts(f"{PAGE}#renew-certificates")
        old = self.served_certificate("b")
        self.sh(f"{renew}; mv tenure-2-renewed {self.b.root}/")
        self.b(install)
        until("it serves the new certificate", lambda: self.served_certificate("b") != old)
        self.sh(renew_operator)

        invite, join = scripts(f"{PAGE}#add-or-replace-a-member")
        successor = self.boot("d")
        token = self.operator(invite).splitlines()[-1]
        self.sh(f"mv tenure-4 {successor.root}/")
        successor(join.replace("TOKEN", token))
        self.operator.until(f"{self.is_held} --endpoints https://d.example:7400")
        self.operator("tenure members drain 3; tenure members replace 3 4")
        wait_for_voters(self.operator, without="3")
        self.sh(f". ./tenure/operator.env; {self.is_held}")
        for machine in (*self.machines, successor):
            self.assertEqual(machine("find /etc/tenure/ca -name '*.key'"), "")

    def test_cluster_opts_in_to_managed_certificates(self) -> None:
        (opt_in,) = scripts(f"{PAGE}#opt-in")
        for machine in self.machines:
            self.sh(f"cp tenure/ca/*.key {machine.root}/etc/tenure/ca")
            machine(opt_in)
            wait_for_voters(self.operator)

        invite, join = scripts("docs/guide/operating.md#replace-a-voter")
        successor = self.boot("d")
        self.b("systemctl stop tenure")
        successor(f"echo {self.operator(invite)} | {join.replace('b.example', 'd.example')}")
        wait_for_voters(self.operator, without="2")
        self.operator(f"{self.is_held} --endpoints https://d.example:7400")
