"""The chart with PostgreSQL: real Helm and controllers, a real database, and each pod as a process."""

from rig import Postgres

from .bindings import BindingsCase
from .case import from_now
from .prepare import WITH_KUBERNETES
from .running import documented

pytestmark = WITH_KUBERNETES

ADDRESS = "10.0.0.1"
"""The tests' own address on the pods' network."""


class PostgreSql(BindingsCase):
    def setUp(self) -> None:
        super().setUp()
        self.sh(
            "openssl req -x509 -newkey rsa:2048 -noenc -subj /CN=db -out db-ca.crt -keyout db.key"
            f" -addext subjectAltName=IP:{ADDRESS} -addext basicConstraints=CA:false"
        )
        rules = "host all all 127.0.0.1/32 trust\nhostssl tenure tenure 10.0.0.0/24 scram-sha-256\n"
        files = {
            "pg_hba.conf": rules,
            "server.crt": self.sh("cat db-ca.crt"),
            "server.key": self.sh("cat db.key"),
        }
        flags = ["-h", f"127.0.0.1,{ADDRESS}", "--ssl=on"]
        # The pods log in as `tenure`, which must own nothing but its database.
        server = Postgres(self.stack, superuser="postgres", port=5432, flags=flags, files=files)
        server.query("CREATE ROLE tenure LOGIN PASSWORD 'PASSWORD'")
        server.query("CREATE DATABASE tenure OWNER tenure")
        self.sql = server.database("tenure").query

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

    def test_restore_keeps_the_clients_credentials(self) -> None:
        self.install_with(documented("Install with cert-manager")[0])
        file = self.lose_cluster_after_a_backup()
        self.sql("DROP SCHEMA tenure CASCADE; CREATE SCHEMA tenure AUTHORIZATION tenure")
        self.restore(file, "ab" * 16)
        self.await_servers()
        self.assert_restored()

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

    def test_bindings_admit_service_accounts_and_certificates(self) -> None:
        self.install_with(self.script_with_bindings())
        self.assert_bindings_work()
