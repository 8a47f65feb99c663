"""The server's packages in a Debian root that has pipx, npm and Docker, but no compiler."""

import re
import shutil
import time

import pytest
from rig import ROOT, TENURE_BIN

from .hosts import scripts
from .machine import Machine
from .prepare import VERSION, WITH_REGISTRIES, build_tools_root
from .support import CACHE, Case, released, run

pytestmark = [*WITH_REGISTRIES, pytest.mark.prepare(call=build_tools_root)]

FIRST_LEASE_SECONDS = 30
PREVIOUS_RELEASE = "8572b9c2"


class CleanRoot(Case):
    def setUp(self) -> None:
        super().setUp()
        self.machine = Machine(self.folder, CACHE / "tools")
        self.addCleanup(self.machine.kill)
        shutil.copytree(released("SHA256SUMS").parent, self.machine.root / "srv/release")

    def user(self, script: str, code: int = 0) -> str:
        # The machine has no network, and pipx would look for a newer pip.
        return self.machine(f"export HOME=/root PIP_NO_INDEX=1; cd /srv/release; {script}", code)


class FirstLease(CleanRoot):
    def measure(self, name: str, tenure: str) -> None:
        """`tenure` is the command that installs and runs the program."""
        self.assertEqual(self.user("for it in cargo cc tenure; do command -v $it || :; done"), "")
        start = time.monotonic()
        self.user(f"{tenure} serve --dev >/srv/log 2>&1 &")
        self.machine.until("grep 'listening on' /srv/log")
        token = self.user(f"{tenure} claim db/primary --holder me --ttl 1h").split()[0]
        seconds = time.monotonic() - start
        print(f"from {name} to the first lease: {seconds:.1f} s", flush=True)
        self.assertLess(seconds, FIRST_LEASE_SECONDS)
        self.user(f"{tenure} check db/primary {token}")

    @pytest.mark.exclusive
    def test_wheel(self) -> None:
        self.measure("the wheel", "pipx run --spec ./tenure_server-*.whl tenure")

    @pytest.mark.exclusive
    def test_npm_package(self) -> None:
        self.measure("the npm package", "npx --yes --package ./tenure-server-*.tgz tenure")

    def test_installations_put_the_program_on_the_path(self) -> None:
        (script,) = scripts("docs/guide/install.md#wheel-or-npm-package")
        self.user(script.removeprefix("sudo apt install pipx"))
        self.user("npm install --global ./tenure-server-*.tgz")
        for program in ("~/.local/bin/tenure", "tenure"):
            self.assertEqual(self.user(f"{program} --version"), f"tenure {VERSION}")


class Docker(CleanRoot):
    def setUp(self) -> None:
        super().setUp()
        # Docker configures its bridges here. These settings belong to the machine's namespace.
        self.user(
            "mount --bind /proc/sys/net /proc/sys/net; mount -o remount,bind,rw /proc/sys/net"
        )
        self.user("systemctl start docker || ! journalctl --unit docker || exit 1")
        loaded = self.user("docker load --input tenure-*.oci.tar")
        self.assertIn(f"Loaded image: tenure:{VERSION}", loaded.splitlines())

    def test_commands_of_the_manual_take_a_lease(self) -> None:
        manual = (ROOT / "docs/guide/install.md").read_text()
        found = re.search(r"## Container image.*?```sh\n(.*?)```", manual, re.DOTALL)
        assert found
        token = self.user(found[1]).splitlines()[-1].split()[0]
        self.user("docker cp tenure:/var/lib/tenure/tenure /srv; dpkg --install tenure_*.deb")
        self.user(
            f"tenure check db/primary {token} --endpoints https://localhost:7400"
            " --ca /srv/tenure/ca/client.crt --token-file /srv/tenure/operator/admin.token"
        )

    def test_development_server_takes_a_lease(self) -> None:
        (line,) = scripts("docs/guide/install.md#development-server")
        self.user(f"dpkg --install tenure_*.deb; {line} >/srv/log 2>&1 &")
        self.machine.until("grep 'listening on' /srv/log")
        self.user("tenure claim db/primary --holder me --ttl 1h")

    def test_compose_cluster_does_not_bootstrap_twice(self) -> None:
        def compose(command: str, code: int = 0) -> str:
            return self.user(f"docker-compose {command}", code)

        compose("--profile setup run --rm setup")
        compose("up --detach")
        claim = "run --rm tenure claim db/primary --holder me --ttl 1h --patience 60s"
        token = compose(claim).split()[0]
        is_held = f"run --rm tenure check db/primary {token} --patience 60s"
        compose("down")
        compose("up --detach tenure-2 tenure-3")
        compose(is_held)

        compose("--profile setup down")
        self.user("docker volume rm release_member-3")
        compose("--profile setup run --rm setup", code=1)
        self.assertIn("tenure.toml", compose("run --rm tenure-3 2>&1", code=2))

        compose("--profile setup down --volumes")
        compose("up --detach")
        for member in (1, 2, 3):
            self.machine.until(f"docker logs release_tenure-{member}_1 2>&1 | grep tenure.toml")
        self.assertEqual(self.user("find /var/lib/docker/volumes/*/_data -mindepth 1"), "")


class Debian(Case):
    def test_lintian_finds_nothing(self) -> None:
        self.assertEqual(run("lintian", "--fail-on", "error,warning", released("*.deb")), "")

    def test_upgrade_keeps_the_unit_enabled(self) -> None:
        self.sh(f"git -C '{ROOT}' archive {PREVIOUS_RELEASE} | tar --extract")
        earlier = self.sh(f"COMPRESSION=1 OUT=. deploy/debian/build '{TENURE_BIN}' 0")
        sh = Machine(self.folder / "machine")
        self.addCleanup(sh.kill)
        shutil.copy(earlier, sh.root / "srv/earlier.deb")
        shutil.copy(released("*.deb"), sh.root / "srv/new.deb")

        sh("dpkg --install /srv/earlier.deb; tenure init --system; systemctl enable --now tenure")
        token = sh(". /etc/tenure/operator.env; tenure claim a --holder me --ttl 1h").split()[0]
        sh("dpkg --install /srv/new.deb")
        sh.reboot()
        sh(f". /etc/tenure/operator.env; tenure check a {token} --patience 60s")
