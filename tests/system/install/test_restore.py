"""All machines are lost, and docs/reference/backup.md restores the cluster on new ones."""

import base64
import json
import time

import pytest
from cryptography.hazmat.primitives.asymmetric.ed25519 import Ed25519PrivateKey
from rig import Postgres, until

from .hosts import (
    ADMIN_FILE,
    BACKUP_SETTINGS,
    BACKUPS,
    CREATE_TOKEN,
    FOUND,
    USE_TOKEN,
    WORKSTATION,
    Network,
    join_command,
    scripts,
    wait_for_voters,
    with_access,
)
from .machine import Machine
from .prepare import WITH_RELEASE, build_debian_root
from .support import Shell

pytestmark = [*WITH_RELEASE, pytest.mark.prepare(call=build_debian_root)]

(RESTORE,) = scripts("docs/reference/backup.md#restore-a-backup")
DATABASE_SETUP = "docs/reference/postgresql.md#production-setup"
BINDING = """[[auth.bindings]]
issuer = "https://oidc.example"
audience = "tenure"
subject = "billing"
keys = "issuer.jwks"
role = "app"
namespace = "prod"
name = "billing"
"""
WITH_JWT = (
    "TENURE_ENDPOINTS=https://lease.example:7400 TENURE_CA=client.crt TENURE_TOKEN_FILE=jwt"
    " TENURE_NAMESPACE=prod"
)
#: System calls, and what strace injects: before, while and after the restore writes the state.
FAULTS = [
    ("fsync", "signal=KILL:when=5"),
    ("/lchown|fchown", "signal=KILL:when=1"),
    ("fsync", "signal=KILL:when=26"),
    ("fsync", "error=ENOSPC:when=26"),
    ("fsync", "signal=KILL:when=38"),
    ("fsync", "error=ENOSPC:when=38"),
]
DATABASE_CERTIFICATES = """
new='openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -noenc'
$new -subj /CN=ca -keyout db-ca.key -out db-ca.crt
$new -subj /CN=db -keyout server.key -out server.crt -CA db-ca.crt -CAkey db-ca.key \
  -addext basicConstraints=CA:FALSE -addext subjectAltName=DNS:db1.example,DNS:db2.example
"""


def encode(data: bytes) -> str:
    return base64.urlsafe_b64encode(data).decode().rstrip("=")


def issue_jwt() -> tuple[str, str]:
    """Returns a JWT for BINDING, and its issuer's key set."""
    key = Ed25519PrivateKey.generate()
    public = {"kty": "OKP", "crv": "Ed25519", "x": encode(key.public_key().public_bytes_raw())}
    identity = {"iss": "https://oidc.example", "aud": "tenure", "sub": "billing"}
    parts = [{"alg": "EdDSA", "kid": "1"}, {**identity, "exp": int(time.time()) + 3600}]
    signed = ".".join(encode(json.dumps(part).encode()) for part in parts)
    jwt = f"{signed}.{encode(key.sign(signed.encode()))}"
    return jwt, json.dumps({"keys": [{**public, "kid": "1"}]})


class Raft(Network):
    found = FOUND
    restore = RESTORE
    #: The machines of a complete cluster, before and after the loss.
    old_names = "abc"
    new_names = "def"

    def add_database_files(self, machine: Machine) -> None:
        pass

    def empty_new_schema(self) -> None:
        pass

    def wait_for_members(self, operator: Shell) -> None:
        wait_for_voters(operator)

    def boot(self, name: str) -> Machine:
        machine = super().boot(name)
        machine(f"install -d -o tenure {BACKUPS}")
        return machine

    def join(self, names: str, invitation: str) -> None:
        for name in names:
            machine = self.boot(name)
            self.add_database_files(machine)
            machine(join_command(f"{name}.example", invitation))

    def lose_cluster(self, names: str) -> Machine:
        """Runs a cluster, and loses it. Returns a new machine that has the backups and `saved`."""
        self.point_cluster_name(names)
        first = self.boot(names[0])
        self.add_database_files(first)
        self.join(names[1:], first(self.found).splitlines()[-1])
        first(CREATE_TOKEN)
        self.sh(f"cp {first.root}/billing.json {first.root}{ADMIN_FILE} .")
        *_, last = self.running
        self.sh(f"cp -r {last.root}/etc/tenure saved; cp saved/ca/client.crt .")

        # `saved` has neither the binding nor the backup settings.
        jwt, keys = issue_jwt()
        self.sh(f"umask 077; echo {jwt} >jwt")
        for machine in self.running:
            machine(f"echo '{keys}' >/etc/tenure/issuer.jwks")
            machine(f"echo '{BACKUP_SETTINGS}\n{BINDING}' >>/etc/tenure/tenure.toml")
            machine("systemctl restart tenure")
        last.until(f"ls {BACKUPS}/*.backup {BACKUPS}/*.toml")
        self.sh(f"cp -a {last.root}{BACKUPS} backups")
        #: The backup does not know this fencing token.
        self.last_token = self.claim()

        for machine in list(self.running):
            self.lose(machine)
        new = self.boot("d")
        self.sh(f"cp -r saved {new.root}/; cp -a backups/* {new.root}{BACKUPS}")
        return new

    def claim(self) -> int:
        """Also waits for the end of the pause that follows a restore."""
        acquire = "tenure acquire billing/late --ttl 1h --timeout 100s"
        return int(self.sh(f"{WITH_JWT} {acquire}").split()[0])

    def complete_cluster(self, first: Machine) -> None:
        admin = with_access(first, ADMIN_FILE)
        self.point_cluster_name(self.new_names)
        self.join(self.new_names[1:], admin(self.found.splitlines()[-1]))
        self.wait_for_members(admin)

    def wait_for_backups(self) -> None:
        def each_has_a_new_backup() -> bool:
            old = {file.name for file in self.folder.glob("backups/*")}
            folders = [it.root / BACKUPS.lstrip("/") for it in self.running]
            return all({file.name for file in it.glob("*.backup")} - old for it in folders)

        until("backups resume", each_has_a_new_backup)

    def test_old_credentials_outlive_all_machines(self) -> None:
        new = self.lose_cluster(self.old_names)
        self.assertIn("https://oidc.example", new(f"{self.restore} 2>&1"))
        self.assertEqual(new("find /etc/tenure -type f -perm /o=rw"), "")
        new(f"systemctl is-enabled tenure; runuser -u tenure -- test ! -r {ADMIN_FILE}")
        self.sh("grep -r -e 'PRIVATE KEY' -e PASSWORD backups", code=1)
        self.complete_cluster(new)
        self.wait_for_backups()

        for name in self.new_names:
            self.point_cluster_name(name)
            self.assertEqual(self.sh(USE_TOKEN), "it works")
            self.sh(f"{WITH_JWT} tenure whoami; TENURE_ACCESS_FILE=admin.json tenure token list")
        self.assertGreater(self.claim(), self.last_token)

    def test_restore_without_ca_keys(self) -> None:
        new = self.lose_cluster("a")
        new("rm -r saved")
        self.add_database_files(new)
        messages = new(f"{self.restore.replace('--from saved', '')} 2>&1")
        self.assertRegex(messages, "access files .*must be replaced")
        self.complete_cluster(new)
        self.wait_for_backups()

        self.assertIn("certificate", self.sh.attempt(USE_TOKEN).stderr)
        new(CREATE_TOKEN)
        self.sh(f"cp {new.root}/billing.json {new.root}/etc/tenure/ca/client.crt .")
        self.assertEqual(self.sh(USE_TOKEN), "it works")
        self.assertGreater(self.claim(), self.last_token)

    def test_interrupted_restore_can_be_repeated(self) -> None:
        new = self.lose_cluster("a")
        self.point_cluster_name("d")
        new("cp -a /etc/tenure blank")
        for calls, fault in FAULTS:
            with self.subTest(calls=calls, fault=fault):
                strace = ["strace", "-f", f"--trace={calls}", f"--inject={calls}:{fault}"]
                interrupted = Shell(*strace, *new.prefix).attempt(self.restore)
                self.assertRegex(interrupted.stderr, "killed by SIGKILL|INJECTED")
                self.assertNotEqual(interrupted.returncode, 0)
                new(self.restore)
                with_access(new, ADMIN_FILE)("tenure token list")
                self.assertEqual(self.sh(USE_TOKEN), "it works")
                self.assertGreater(self.claim(), self.last_token)
            new("systemctl disable --now tenure; rm -r /etc/tenure; cp -a blank /etc/tenure")
            new(f"find /var/lib/tenure {BACKUPS} -mindepth 1 -delete")
            self.sh(f"cp -a backups/* {new.root}{BACKUPS}")
            self.empty_new_schema()


class PostgreSQL(Raft):
    (found,) = scripts(DATABASE_SETUP)
    restore = f"{RESTORE} --store {found.partition('--store')[2].split()[0]}'&schema=restored'"
    old_names = "ab"
    new_names = "de"

    def setUp(self) -> None:
        super().setUp()
        self.sh(f"{DATABASE_CERTIFICATES}echo '*:*:tenure:tenure:PASSWORD' >pgpass")
        files = {name: (self.folder / name).read_text() for name in ("server.crt", "server.key")}
        files["pg_hba.conf"] = (
            "host all postgres all trust\nhostssl tenure tenure all scram-sha-256"
        )
        flags = ["-h", f"127.0.0.1,{WORKSTATION}", "--ssl=on", "--fsync=on"]
        server = Postgres(self.stack, superuser="postgres", port=5432, flags=flags, files=files)
        server.query(*scripts(DATABASE_SETUP, "sql"))
        self.database = server.database("tenure")
        self.empty_new_schema()

    def add_database_files(self, machine: Machine) -> None:
        self.sh(f"install -m 600 db-ca.crt pgpass {machine.root}/etc/tenure")
        machine("cd /etc/tenure; chown tenure db-ca.crt pgpass")

    def empty_new_schema(self) -> None:
        self.database.query("DROP SCHEMA IF EXISTS restored CASCADE")
        self.database.query("CREATE SCHEMA restored AUTHORIZATION tenure")

    def wait_for_members(self, operator: Shell) -> None:
        def roles() -> list[str]:
            status = json.loads(operator.attempt("tenure status --json").stdout or "{}")
            return sorted(member["role"] for member in status.get("members", []))

        until("two servers", lambda: roles() == ["follower", "leader"])

    def test_surviving_database_needs_no_restore(self) -> None:
        new = self.lose_cluster(self.old_names)
        (attach,) = scripts("docs/reference/backup.md#if-the-database-has-survived")
        self.add_database_files(new)
        new(attach)
        self.point_cluster_name(self.new_names)
        admin = with_access(self.sh, "admin.json")
        admin(f"tenure check billing/late {self.last_token} --namespace prod --patience 60s")
        self.join("e", admin(self.found.splitlines()[-1]))
        self.wait_for_members(admin)
        self.assertEqual(self.sh(USE_TOKEN), "it works")

    def test_restore_uses_a_corrected_password(self) -> None:
        new = self.lose_cluster("a")
        self.database.query("ALTER ROLE tenure PASSWORD 'changed'")
        failed = new.attempt(self.restore)
        self.assertIn("password", failed.stderr)
        new(f"sed -i s/PASSWORD/changed/ saved/pgpass; {self.restore}")
