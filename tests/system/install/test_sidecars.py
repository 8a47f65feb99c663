"""Sidecars in network namespaces, set up with the commands of docs/guide/sidecar.md."""

import configparser
import contextlib
import json
import re
import shlex
import shutil
import signal
from collections.abc import Sequence
from pathlib import Path

import pytest
import yaml
from rig import TENURE_BIN, Postgres, Process, new_folder, until

from . import machine as debian
from .hosts import network_of, scripts
from .prepare import build_debian_root
from .support import Shell, run

pytestmark = pytest.mark.namespaces

GUIDE = "docs/guide/sidecar.md"
(SQL,) = scripts(f"{GUIDE}#create-the-cluster", "sql")
(CREATE,) = scripts(f"{GUIDE}#create-the-cluster")
(UNIT,) = scripts(f"{GUIDE}#run-it-with-systemd", "ini")
(TRY,) = scripts(f"{GUIDE}#run-it-with-systemd")
(POD,) = scripts(f"{GUIDE}#run-it-in-kubernetes", "yaml")
(OPERATE,) = scripts(f"{GUIDE}#operate-it")
(URL,) = re.findall("'(.*)'", CREATE)
ACCESS = TRY.splitlines()[0].removeprefix("export ")
ACCESS_FILE = ACCESS.partition("=")[2]

#: The network exists only in the test's namespace.
DATABASES = {"db1.example": "192.0.2.101", "db2.example": "192.0.2.102"}
IDS = {"tenure": 60_001, "billing": 60_002, "nobody": 65_534}
CERTIFICATES = """
new='openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -noenc'
$new -subj /CN=ca -keyout db-ca.key -out db-ca.crt
$new -subj /CN=db -keyout server.key -out server.crt -CA db-ca.crt -CAkey db-ca.key \
  -addext basicConstraints=CA:FALSE -addext subjectAltName=DNS:db1.example,DNS:db2.example
"""
RULES = (
    "host all,replication postgres all trust\n"
    "hostssl tenure tenure all scram-sha-256\n"
    "hostnossl tenure tenure all scram-sha-256\n"
)
#: A machine has its own /run, the database's CA, and the program where every user can run it.
BOOT = """
mount -t tmpfs -o mode=755 tmpfs /run
mount -t tmpfs -o mode=755 tmpfs /etc/ssl
mount --bind hosts /etc/hosts
install -m 644 db-ca.crt /etc/ssl
mkdir /run/bin; touch /run/bin/tenure; mount --bind "$0" /run/bin/tenure
ip link set lo up
echo booted; exec sleep infinity
"""
PATIENCE = "--patience 50s"


class Site:
    """A network with a primary that has the guide's empty database."""

    def __init__(self, stack: contextlib.ExitStack, *, has_tls: bool = True) -> None:
        self.stack = stack
        self.folder = new_folder(stack)
        self.machines = 0
        # Without a fixed address, a bridge changes it when a port is added.
        run("ip", "link", "add", "site", "address", "02:00:00:00:00:01", "up", "type", "bridge")
        stack.callback(run, "ip", "link", "delete", "site")
        hosts = "127.0.0.1 localhost\n"
        for name, address in DATABASES.items():
            run("ip", "address", "add", f"{address}/24", "dev", "site")
            hosts += f"{address} {name}\n"
        (self.folder / "hosts").write_text(hosts)
        Shell("env", "--chdir", self.folder)(CERTIFICATES)
        files = {name: (self.folder / name).read_text() for name in ("server.crt", "server.key")}
        self._flags = ["--fsync=on", f"--ssl={'on' if has_tls else 'off'}"]
        self.primary = Postgres(
            stack,
            superuser="postgres",
            host=DATABASES["db1.example"],
            port=5432,
            flags=self._flags,
            files={"pg_hba.conf": RULES, **files},
        )
        self.primary.query(SQL)

    def add_standby(self) -> Postgres:
        return Postgres(
            self.stack,
            superuser="postgres",
            host=DATABASES["db2.example"],
            port=5432,
            flags=self._flags,
            standby_of=self.primary,
        )


class Machine:
    """Namespaces for the network and for mounts, with one sidecar that is not started yet."""

    def __init__(self, site: Site) -> None:
        site.machines += 1
        number = site.machines
        self.address = f"192.0.2.{number}"
        init = Process(site.stack, site.folder / f"machine-{number}.log")
        init.spawn(["unshare", "--net", "--mount", "sh", "-ec", BOOT, TENURE_BIN])
        init.wait_until(lambda output: "booted" in output)
        self._enter = ("nsenter", f"--target={init.pid}", "--net", "--mount")
        self.root = Shell(*self._enter)
        link = f"site-{number}"
        run(*f"ip link add {link} up master site type veth peer name eth0 netns {init.pid}".split())
        site.stack.callback(run, "ip", "link", "delete", link)
        self.root(f"ip address add {self.address}/24 dev eth0; ip link set eth0 up")
        self.sidecar = Process(site.stack, site.folder / f"sidecar-{number}.log")
        # pytest shows this only after a failure.
        site.stack.callback(lambda: print(self.sidecar.log.read_text()[-3_000:]))
        self.app = self.shell(IDS["billing"], IDS["billing"], ACCESS)
        self.operator = self.shell(0, 0, f"TENURE_STORE_URL={URL}")
        self.stranger = self.shell(IDS["nobody"], IDS["nobody"])

    def shell(self, user: int, group: int, *variables: str, groups: Sequence[int] = ()) -> Shell:
        more = f"--groups={','.join(map(str, groups))}" if groups else "--clear-groups"
        identity = ("setpriv", f"--reuid={user}", f"--regid={group}", more)
        return Shell(*self._enter, *identity, "env", "-i", "PATH=/run/bin:/usr/bin", *variables)

    def unit_command(self, url: str = URL) -> list[str | Path]:
        """Prepares what systemd would for the guide's unit, and returns its command."""
        unit = configparser.ConfigParser()
        unit.read_string(UNIT)
        service = unit["Service"]
        user, group = IDS[service["User"]], IDS[service["Group"]]
        folder = f"/run/{service['RuntimeDirectory']}"
        assert service.getboolean("RuntimeDirectoryPreserve")
        self.root(f"install -d -o {user} -g {group} -m {service['RuntimeDirectoryMode']} {folder}")
        words = shlex.split(service["ExecStart"].removeprefix("/usr/bin/"))
        return [*self.shell(user, group, f"TENURE_STORE_URL={url}").prefix, *words]

    def start(self, url: str = URL) -> None:
        self.sidecar.spawn(self.unit_command(url))
        self.sidecar.wait_until(lambda output: "listening on " in output)

    def refusal(self, code: int, url: str = URL) -> str:
        """The output of a sidecar that must not start."""
        self.sidecar.log.write_text("")
        self.sidecar.spawn(self.unit_command(url))
        until("the sidecar exits", lambda: not self.sidecar.is_running)
        assert self.sidecar.stop() == code, self.sidecar.log.read_text()
        return self.sidecar.log.read_text()


def error(shell: Shell, script: str) -> str:
    result = shell.attempt(script)
    assert result.returncode != 0, f"{script}: {result.stdout}"
    return result.stderr


def assert_held(machines: Sequence[Machine], token: str) -> None:
    for machine in machines:
        machine.app(f"tenure check billing/leader {token} {PATIENCE}")
        machine.app(f"tenure claim billing/leader --holder rival {PATIENCE}", code=1)


def assert_stranger_gets_nothing(machine: Machine) -> None:
    stranger, pid = machine.stranger, machine.sidecar.pid
    assert "Permission denied" in error(stranger, f"cat {ACCESS_FILE}")
    assert "Permission denied" in error(stranger, f"cat /proc/{pid}/environ")
    assert "PASSWORD" not in stranger(f"cat /proc/{pid}/cmdline")
    for command in ("list", "claim billing/other", "backup /dev/shm/stolen.backup", "status"):
        assert "unauthenticated" in error(stranger, f"tenure {command}")
    without_password = URL.replace(":PASSWORD", "")
    assert "password" in error(stranger, f"tenure login --store '{without_password}'")


def test_three_sidecars_survive_restarts_and_a_failover(stack: contextlib.ExitStack) -> None:
    site = Site(stack)
    standby = site.add_standby()
    a, b, c = machines = [Machine(site) for _ in range(3)]
    assert "tenure init --sidecar" in a.refusal(3)
    a.shell(0, 0)(CREATE)
    assert "has a cluster already" in error(a.shell(0, 0), CREATE)
    for machine in machines:
        machine.start()
    for machine in machines:
        machine.app(f"tenure count {PATIENCE}")
        assert machine.shell(IDS["billing"], IDS["billing"])(TRY) == "I am the only one"
    addresses = site.primary.database("tenure").query("SELECT address FROM tenure.servers")
    assert sorted(addresses.split()) == [f"{machine.address}:7401" for machine in machines]

    holder = Process(stack, site.folder / "holder.log")
    work = "echo token $TENURE_TOKEN; exec sleep infinity"
    holder.spawn(
        [*a.app.prefix, "tenure", "run", "billing/leader", "--ttl=45s", "--", "sh", "-c", work]
    )
    holder.wait_until(lambda output: re.search(r"token \d+\n", output))
    token = re.findall(r"token (\d+)\n", holder.log.read_text())[0]
    assert_held(machines, token)

    assert_stranger_gets_nothing(a)
    for command in ("claim payroll", "backup /dev/shm/app.backup", "token list"):
        assert "forbidden" in error(a.app, f"tenure {command}")
    assert "Permission denied" in error(a.app, f"cat /proc/{a.sidecar.pid}/environ")
    token_of_a = json.loads(a.app(f"cat {ACCESS_FILE}"))["token"]
    assert "unauthenticated" in error(b.stranger, f"TENURE_CREDENTIAL={token_of_a} tenure list")
    status = json.loads(c.operator(f"{OPERATE} --json || true"))
    assert len(status["members"]) == 3

    for how in (signal.SIGTERM, signal.SIGKILL):
        for machine in machines:
            machine.sidecar.stop(how)
            machine.start()
            assert_held([machine], token)
    assert json.loads(a.app(f"cat {ACCESS_FILE}"))["token"] == token_of_a
    connections = "SELECT count(*) FROM pg_stat_activity WHERE usename = 'tenure'"
    until("the followers have one connection each", lambda: site.primary.query(connections) == "5")

    position = site.primary.query("SELECT pg_current_wal_lsn()")
    replayed = f"SELECT pg_last_wal_replay_lsn() >= '{position}'"
    until("the standby has the grant", lambda: standby.query(replayed) == "t")
    site.primary.stop(signal.SIGQUIT)
    assert standby.query("SELECT pg_promote()") == "t"
    for machine in machines:
        machine.app(f"tenure check billing/leader {token} {PATIENCE}")
        error(machine.app, "tenure claim billing/leader --holder rival")
    # After a failover, the cluster may hold new grants back for a minute. The holder's ttl is
    # shorter, so it must extend meanwhile.
    claim = "tenure claim billing/after --holder new"
    until("a new grant", lambda: b.app.attempt(claim).returncode == 0, seconds=150, pause_min=2)
    assert_held(machines, token)
    assert holder.is_running, holder.log.read_text()
    assert len(json.loads(b.operator(f"{OPERATE} --json || true"))["members"]) == 3


@pytest.mark.slow
@pytest.mark.prepare(call=build_debian_root)
def test_unit_runs_under_systemd(stack: contextlib.ExitStack) -> None:
    site = Site(stack)
    system = debian.Machine(new_folder(stack))
    stack.callback(system.kill)
    process = system.root.parent.name
    run(*f"ip link add site-1 up master site type veth peer name eth0 netns {process}".split())
    stack.callback(run, "ip", "link", "delete", "site-1")
    network_of(system)("ip address add 192.0.2.1/24 dev eth0; ip link set eth0 up")
    system("useradd --system tenure; useradd billing; mkdir -p /etc/tenure /etc/ssl")
    shutil.copy(TENURE_BIN, system.root / "usr/bin/tenure")
    shutil.copy(site.folder / "hosts", system.root / "etc")
    shutil.copy(site.folder / "db-ca.crt", system.root / "etc/ssl")
    settings = system.root / "etc/tenure/sidecar.env"
    settings.touch(0o600)
    settings.write_text(f"TENURE_STORE_URL={URL}\n")
    (system.root / "etc/systemd/system/tenure-sidecar.service").write_text(UNIT)
    system(CREATE)
    system("systemctl enable --now tenure-sidecar")

    def as_user(name: str) -> Shell:
        return Shell(*system.prefix, "runuser", "-u", name, "--")

    app = as_user("billing")
    app(f"{ACCESS} tenure count {PATIENCE}")
    assert app(TRY) == "I am the only one"
    assert "Permission denied" in error(as_user("nobody"), f"cat {ACCESS_FILE}")
    access = app(f"cat {ACCESS_FILE}")
    system("systemctl stop tenure-sidecar; systemctl start tenure-sidecar")
    assert app(f"cat {ACCESS_FILE}") == access


def test_native_sidecar_shares_its_file_with_the_pod(stack: contextlib.ExitStack) -> None:
    pod = Machine(Site(stack))
    pod.shell(0, 0)(CREATE)
    spec = yaml.safe_load(POD)
    (sidecar,), (app,) = spec["initContainers"], spec["containers"]
    group = spec["securityContext"]["fsGroup"]
    # As the kubelet prepares an emptyDir.
    pod.root(f"install -d -g {group} -m 2777 {sidecar['volumeMounts'][0]['mountPath']}")

    def shell(container: dict[str, list[dict[str, str]]], user: int) -> Shell:
        variables = [f"{it['name']}={it.get('value', URL)}" for it in container["env"]]
        return pod.shell(user, user, *variables, groups=[group])

    pod.sidecar.spawn([*shell(sidecar, 65_532).prefix, "tenure", *sidecar["args"]])
    shell(sidecar, 65_532).until(shlex.join(sidecar["startupProbe"]["exec"]["command"]))
    shell(app, 1_000)(f"tenure claim billing/a {PATIENCE}")
    assert shell(sidecar, 65_532)("tenure login").startswith("tenure-token-")
    assert "Permission denied" in error(pod.stranger, f"cat {ACCESS_FILE}")


def test_login_ends_and_needs_the_right_to_write(stack: contextlib.ExitStack) -> None:
    site = Site(stack)
    sql = site.primary.database("tenure").query
    machine = Machine(site)
    machine.shell(0, 0)(CREATE)
    machine.start()
    machine.app(f"tenure count {PATIENCE}")

    def whoami(token: str) -> str:
        result = machine.stranger.attempt(f"TENURE_CREDENTIAL={token} tenure whoami --json")
        return result.stdout + result.stderr

    token = machine.operator("tenure login")
    sql("UPDATE tenure.logins SET expires = now() + interval '8 s'")
    assert json.loads(whoami(token))["role"] == "operator"
    until("the login ends", lambda: "unauthenticated" in whoami(token), pause_min=1)

    # A schema from a restore has no such table.
    sql("DROP TABLE tenure.logins")
    assert "unauthenticated" in whoami(token)
    token = machine.operator("tenure login")
    sql("CREATE ROLE other; ALTER TABLE tenure.logins OWNER TO other")
    assert "unauthenticated" in whoami(token)
    sql("ALTER TABLE tenure.logins OWNER TO tenure")
    assert json.loads(whoami(token))["principal"] == "tenure"


def test_application_gets_no_lease_in_the_wrong_place(stack: contextlib.ExitStack) -> None:
    site = Site(stack)
    machine = Machine(site)
    machine.shell(0, 0)(CREATE)
    misspelt = f"TENURE_NS=prod timeout 20 tenure serve --app billing --access-file {ACCESS_FILE}"
    assert "TENURE_NAMESPACE" in error(machine.operator, misspelt)

    machine.start()
    machine.sidecar.stop()
    development = Process(stack, site.folder / "development.log")
    words = ("tenure", "serve", "--dev", "--data=/dev/shm/development")
    development.spawn([*machine.stranger.prefix, *words])
    development.wait_until(lambda output: "listening on " in output)
    assert "sidecar" in error(machine.app, f"tenure claim billing {PATIENCE}")


def test_sidecar_too_many_is_refused(stack: contextlib.ExitStack) -> None:
    site = Site(stack)
    sql = site.primary.database("tenure").query
    machine = Machine(site)
    machine.shell(0, 0)(CREATE)
    sql("ALTER ROLE tenure CONNECTION LIMIT 4")
    assert "max_connections" in machine.refusal(3)
    sql("ALTER ROLE tenure CONNECTION LIMIT -1")
    sql(
        "INSERT INTO tenure.servers (id, address, version, seen)"
        " SELECT n, '127.0.0.1:1', '', now() + interval '1 h' FROM generate_series(1, 64) n"
    )
    assert "64 running servers" in machine.refusal(3)
    assert sql("SELECT count(*) FROM tenure.servers") == "64"
    sql("UPDATE tenure.servers SET seen = now() - interval '10 s'")
    machine.start()


def test_foreign_access_file_is_neither_trusted_nor_replaced(stack: contextlib.ExitStack) -> None:
    machine = Machine(Site(stack))
    machine.shell(0, 0)(CREATE)
    machine.start()
    first = machine.root(f"cat {ACCESS_FILE}")
    machine.sidecar.stop()
    machine.root(f"chmod 644 {ACCESS_FILE}")
    machine.start()
    assert machine.root(f"cat {ACCESS_FILE}") != first, "other users may know the first token"
    machine.sidecar.stop()

    machine.root(f"chown {IDS['nobody']} {ACCESS_FILE}")
    assert "--access-file" in machine.refusal(2)
    machine.root(f"chown {IDS['tenure']} {ACCESS_FILE}; echo precious >{ACCESS_FILE}")
    assert "--access-file" in machine.refusal(2)
    assert machine.root(f"cat {ACCESS_FILE}") == "precious"

    # Without the setgid bit, the group may be one that all users share.
    machine.root(f"rm {ACCESS_FILE}")
    command = machine.unit_command()
    machine.root(f"chmod g-s {Path(ACCESS_FILE).parent}")
    machine.sidecar.spawn(command)
    machine.sidecar.wait_until(lambda output: "listening on " in output)
    assert machine.root(f"stat -c %a {ACCESS_FILE}") == "600"


def test_cluster_stays_out_of_the_applications_database(stack: contextlib.ExitStack) -> None:
    site = Site(stack)
    site.primary.query(
        "CREATE ROLE app; ALTER DATABASE tenure OWNER TO app;"
        " GRANT CREATE ON DATABASE tenure TO tenure"
    )
    assert "CREATE DATABASE" in error(Machine(site).shell(0, 0), CREATE)
    assert site.primary.database("tenure").query("SELECT to_regnamespace('tenure')") == ""


@pytest.mark.parametrize("has_tls", [False, True], ids=["plain", "unknown-ca"])
def test_remote_database_needs_verified_tls(stack: contextlib.ExitStack, has_tls: bool) -> None:
    site = Site(stack, has_tls=has_tls)
    machine = Machine(site)
    # The system's CAs, which have not issued the database's certificate.
    machine.root(
        "openssl req -config /dev/null -x509 -newkey ed25519 -noenc -subj /CN=public"
        " -keyout /dev/null -out /etc/ssl/public.crt"
    )
    variables = ("SSL_CERT_FILE=/etc/ssl/public.crt", "PGSSLMODE=disable")
    shell = machine.shell(0, 0, *variables[: 1 + has_tls])
    url = "postgres://tenure:PASSWORD@db1.example/tenure"

    def serves(url: str, shell: Shell = shell) -> bool:
        server = machine.sidecar
        server.log.write_text("")
        server.spawn([*shell.prefix, "tenure", "serve", "--dev", f"--store={url}"])
        until("a result", lambda: not server.is_running or "listening" in server.log.read_text())
        is_serving = server.is_running
        server.kill()
        return is_serving

    assert not serves(url)
    assert "sslmode=disable" in machine.sidecar.log.read_text()
    assert serves(f"{url}?sslmode=disable")
    with_ca = f"{url}?sslrootcert=/etc/ssl/db-ca.crt"
    assert serves(with_ca) == has_tls
    assert serves(url, machine.shell(0, 0, "SSL_CERT_FILE=/etc/ssl/db-ca.crt")) == has_tls
    assert not serves(with_ca.replace("db1.example", DATABASES["db1.example"]))
