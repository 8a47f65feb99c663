"""The chart with PostgreSQL: real Helm and controllers, a real database, and each pod as a process."""

import signal
import subprocess
from pathlib import Path

from case import from_now
from running import RunningCase, documented
from support import run

PROGRAMS = max(Path("/usr/lib/postgresql").glob("*/bin"), key=lambda it: int(it.parent.name))
AS_POSTGRES = ("setpriv", "--reuid=postgres", "--regid=postgres", "--clear-groups")
ADDRESS = "10.0.0.1"
"""The tests' own address on the pods' network."""


class PostgreSql(RunningCase):
    def setUp(self) -> None:
        super().setUp()
        self.folder.chmod(0o755)
        self.home = home = self.folder / "postgres"
        self.sh(
            f"mkdir {home}; openssl req -x509 -newkey rsa:2048 -noenc -subj /CN=db -out db-ca.crt"
            f" -keyout {home}/key -addext subjectAltName=IP:{ADDRESS}"
            f" -addext basicConstraints=CA:false; chown -R postgres {home}"
        )
        run(*AS_POSTGRES, PROGRAMS / "initdb", "--no-sync", "--auth=trust", home / "data")
        rules = "local all all trust\nhostssl app tenure 10.0.0.0/24 scram-sha-256\n"
        (home / "data/pg_hba.conf").write_text(rules)
        settings = (
            f"-D {home}/data -h {ADDRESS} -k {home} --ssl=on"
            f" --ssl_cert_file={self.folder}/db-ca.crt --ssl_key_file={home}/key"
        )
        log = self.enterContext((self.folder / "postgres.log").open("wb"))
        command = [*AS_POSTGRES, f"{PROGRAMS}/postgres", *settings.split()]
        database = self.enterContext(subprocess.Popen(command, stderr=log, cwd=home))
        self.addCleanup(database.send_signal, signal.SIGQUIT)
        self.sh.until(f"{PROGRAMS}/createdb -h {home} -U postgres app")
        self.sql("CREATE ROLE tenure LOGIN PASSWORD 'PASSWORD'")
        self.sql("CREATE SCHEMA tenure AUTHORIZATION tenure")

    def sql(self, statement: str) -> None:
        run(PROGRAMS / "psql", "-h", self.home, "-U", "postgres", "app", "-c", statement)

    def install_with(self, script: str) -> None:
        """Adds the documented values to a script that ends with `helm install`."""
        database = documented("Use PostgreSQL")[0].replace("db.example", ADDRESS)
        values = documented("Use PostgreSQL", "yaml")[0]
        self.install(database, script.replace("\nEND\n", f"\n{values}END\n"))

    def test_servers_upgrade_and_refuse_an_emptied_schema(self) -> None:
        self.install_with(documented("Install with cert-manager")[0])
        self.roll("deployment", firstStartUntil=from_now(-1))
        self.sh("kubectl -n tenure scale deployment/tenure --replicas 0")
        self.until("all servers have stopped", lambda: not self.kubelet.pods)
        self.sql("DROP SCHEMA tenure CASCADE; CREATE SCHEMA tenure AUTHORIZATION tenure")
        self.sh("kubectl -n tenure scale deployment/tenure --replicas 3")
        self.until("the pods exist", lambda: len(self.pods()) == 3)
        self.assert_refuses(*self.pods(), message="--first-start")

    def test_options_with_given_secrets_and_tokens(self) -> None:
        keys, _, install = documented("Install with your own Secrets")
        self.sh(keys + documented("Use PostgreSQL")[1])
        self.install_with(install)
        for role in ("backup", "auditor"):
            self.operator(
                f"tenure token create {role} --role {role} |"
                f" kubectl -n tenure create secret generic {role} --from-file token=/dev/stdin"
            )
        self.create_backup_claim()
        self.helm(
            backup={"enabled": True, "claimName": "backups", "tokenSecret": "backup"},
            podMonitor={"enabled": True, "tokenSecret": "auditor"},
            example={"enabled": True},
        )
        self.assert_backups_work()
        self.assert_scrapes_work()
        self.assert_example_fails_over()
