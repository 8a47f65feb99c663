"""The Django recipes: several pods migrate one PostgreSQL database, and a service uses it."""

import re
import shutil

import psycopg
from rig import Postgres, new_folder

from .machines import RECIPES, SUITE, Machine, RecipeTest

PODS = 6
BLOCKED = "SELECT 1 FROM pg_locks WHERE NOT granted"
#: With Django's default `CONN_MAX_AGE`, each call must get a new connection.
WORKER = """
import os, django, tenure
from asgiref.sync import sync_to_async
from django.conf import settings
from django.db import connection

database = {"ENGINE": "django.db.backends.postgresql", "NAME": os.environ["PGDATABASE"]}
settings.configure(DATABASES={"default": database})
django.setup()

def show(guard):
    connection.ensure_connection()
    os.write(1, f"{guard.name} {connection.connection.info.backend_pid}\\n".encode())

service = tenure.Service()
service.leader("leader", every=0.1)(show)
service.job("job", cron="17 4 9 7 *", zone="UTC")(show)
service.job("async", cron="17 4 9 7 *", zone="UTC")(sync_to_async(show))
service.run()
"""


class DjangoTest(RecipeTest):
    def setUp(self) -> None:
        super().setUp()
        self.database = Postgres(self.stack)
        self.database.query("CREATE SEQUENCE schema_runs")
        self.environment |= {
            "PGHOST": "127.0.0.1",
            "PGPORT": str(self.database.port),
            "PGUSER": "tenure",
            "PGDATABASE": self.database.name,
        }

    def start_pod(self, command: str) -> Machine:
        folder = new_folder(self.stack)
        shutil.copytree(SUITE / "project", folder, dirs_exist_ok=True)
        shutil.copy(RECIPES / "django_entrypoint.sh", folder)
        (commands := folder / "shop/management/commands").mkdir(parents=True)
        shutil.copy(RECIPES / "django_migrate.py", commands / "locked_migrate.py")
        return self.start(command, folder)

    def migrate(self, command: str) -> list[int]:
        """Runs the command on all pods, and returns their exit codes."""
        with psycopg.connect(self.database.url, autocommit=True) as gate:
            gate.execute("SELECT pg_advisory_lock(1)")
            pods = [self.start_pod(command) for _ in range(PODS)]

            def have_arrived() -> bool:
                blocked = gate.execute(BLOCKED).rowcount
                exited = sum(pod.process.poll() is not None for pod in pods)
                return blocked + exited + self.tenure.waiters("billing/migrate") == PODS

            self.until("all pods to wait or exit", have_arrived)
        return [pod.exit_code() for pod in pods]

    def check_each_migration_runs_once(self, command: str) -> None:
        self.assertEqual(self.migrate(command), [0] * PODS, self.logs())
        query = self.database.query
        self.assertEqual(query("SELECT last_value FROM schema_runs"), "1")
        self.assertEqual(query("SELECT balance FROM account"), "100")
        recorded = query("SELECT app, name FROM django_migrations").split()
        self.assertCountEqual(recorded, set(recorded))
        self.assertEqual(self.stdout().count("No migrations to apply"), PODS - 1)
        self.assertEqual(list(self.tenure.ends("billing/migrate").values()), ["released"] * PODS)

    def test_entrypoint_migrates_once_and_starts_every_server(self) -> None:
        self.check_each_migration_runs_once("./django_entrypoint.sh echo serving")
        self.assertEqual(self.stdout().count("serving"), PODS)

    def test_entrypoint_starts_no_server_after_a_failed_migration(self) -> None:
        self.database.query("CREATE TABLE account ()")
        self.assertEqual(self.migrate("./django_entrypoint.sh echo serving"), [1] * PODS)
        self.assertNotIn("serving", self.stdout())

    def test_command_migrates_once(self) -> None:
        self.check_each_migration_runs_once("python manage.py locked_migrate --no-input")

    def test_command_stops_when_it_loses_the_lease(self) -> None:
        with psycopg.connect(self.database.url, autocommit=True) as gate:
            gate.execute("SELECT pg_advisory_lock(1)")
            pod = self.start_pod("python manage.py locked_migrate --no-input")
            self.until("the migration", lambda: gate.execute(BLOCKED).rowcount)
            self.assertEqual(self.start("tenure revoke billing/migrate --now").exit_code(), 0)
            self.assertNotEqual(pod.exit_code(), 0)
        self.assertIn("is lost: revoked", pod.log())
        self.assertEqual(self.database.query("SELECT to_regclass('account')"), "")

    def test_pods_without_the_lock_fail(self) -> None:
        self.assertIn(1, self.migrate("python manage.py migrate --no-input"))
        self.assertRegex(self.logs(), "already exists|does not exist")

    def test_service_recycles_connections(self) -> None:
        (folder := new_folder(self.stack)).joinpath("worker.py").write_text(WORKER)
        worker = self.start("python worker.py", folder)
        self.await_backends("leader", 2)
        for job in ("job", "async"):
            for count in (1, 2):
                self.request_run(job)
                self.await_backends(job, count)
        worker.process.terminate()
        self.assertEqual(worker.exit_code(), 0)
        self.assertNotIn("Traceback", worker.log())

    def request_run(self, job: str) -> None:
        [member] = self.tenure.members
        self.until("the job", lambda: member.http("POST", "/v1/jobs/run", {"name": job})[0] == 200)

    def await_backends(self, lease: str, count: int) -> None:
        line = re.compile(rf"{lease} \d+")
        self.until(f"{count} connections", lambda: len(set(line.findall(self.stdout()))) >= count)
