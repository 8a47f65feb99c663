"""Machines with the Debian package on one network, and the manual's commands for them."""

import json
import re
import shutil
import textwrap

from rig import ROOT, until
from rig.overlap import reporting

from .machine import Machine
from .support import Case, Shell, released, run

#: The network exists only in the test's namespace.
ADDRESSES = {name: f"192.0.2.{number}" for number, name in enumerate("abcd", start=1)}
HOSTS = "".join(f"{address} {name}.example\n" for name, address in ADDRESSES.items())
ADMIN_FILE = "/etc/tenure/operator/admin.json"
#: The real machine's disk may be nearly full. The second code only counts other problems.
HOST_PROBLEMS = {"disk_low", "member_unhealthy"}


def scripts(link: str) -> list[str]:
    """The `sh` blocks of the section `PAGE#ANCHOR`, without those of its subsections."""
    page, anchor = link.split("#")
    for section in re.split(r"^#+ ", (ROOT / page).read_text(), flags=re.MULTILINE):
        if section.partition("\n")[0].lower().replace(" ", "-") == anchor:
            blocks = re.findall(r"```sh\n(.*?)```", section, re.DOTALL)
            return [textwrap.dedent(block).strip() for block in blocks]
    raise AssertionError(f"{link} does not exist")


def with_access(shell: Shell, file: str) -> Shell:
    return Shell(*shell.prefix, f"TENURE_ACCESS_FILE={file}")


def wait_for_voters(operator: Shell, without: str = "") -> None:
    """Waits until the cluster is healthy, and has three voters and no other member."""

    def is_healthy() -> bool:
        status = json.loads(operator.attempt("tenure status --json").stdout or "{}")
        members = status.get("members", [])
        ids = [it["id"] for it in members if it["role"] in ("leader", "follower")]
        is_complete = len(ids) == len(members) == 3 and without not in ids
        problems = {it["code"] for part in (status, *members) for it in part.get("reasons", [])}
        return is_complete and problems <= HOST_PROBLEMS

    with reporting(lambda: [operator.attempt("tenure status 2>&1").stdout]):
        until("three healthy voters", is_healthy)


class Site(Case):
    """Has the machines `a`, `b` and `c`. `sh` is a workstation that knows their names."""

    def setUp(self) -> None:
        super().setUp()
        # Without a fixed address, a bridge changes it when a port is added.
        run("ip", "link", "add", "site", "address", "02:00:00:00:00:01", "up", "type", "bridge")
        self.stack.callback(run, "ip", "link", "delete", "site")
        run("ip", "address", "add", "192.0.2.254/24", "dev", "site")
        hosts = self.folder / "hosts"
        hosts.write_text(HOSTS)
        script = 'mount --bind "$0" /etc/hosts; exec "$@"'
        #: The prefix of a command that resolves the machines' names.
        self.resolver = ["unshare", "--mount", "sh", "-ec", script, str(hosts)]
        self.sh = Shell(*self.resolver, *self.sh.prefix)
        self.machines = [self.boot(name) for name in "abc"]
        self.a, self.b, self.c = self.machines

    def boot(self, name: str) -> Machine:
        machine = Machine(self.folder / name)
        self.stack.callback(machine.kill)
        process = machine.root.parent
        link = f"site-{name}"
        self.sh(f"ip link add {link} up master site type veth peer name eth0 netns {process.name}")
        self.stack.callback(run, "ip", "link", "delete", link)
        # The machine has no `ip`.
        network = Shell("nsenter", f"--net={process}/ns/net")
        network(f"ip address add {ADDRESSES[name]}/24 dev eth0; ip link set eth0 up")
        shutil.copy(released("*.deb"), machine.root / "srv/tenure.deb")
        machine(f"echo '{HOSTS}' >>/etc/hosts; dpkg --install /srv/tenure.deb")
        # pytest shows this only after a failure.
        self.stack.callback(lambda: print(name, machine("journalctl -u tenure -n 40 -o cat")))
        return machine

    def served_certificate(self, name: str) -> str:
        """The serial number and the expiry that a new client of this machine sees."""
        connect = f"openssl s_client -connect {name}.example:7400"
        return self.sh(f"{connect} | openssl x509 -noout -serial -enddate")
