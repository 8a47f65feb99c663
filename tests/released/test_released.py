"""Checks that this version opens the data of earlier versions, and serves their clients.

data/ holds the stored data of each format version and release (see write_data.py). programs/ holds
each release's recorded requests, responses and names (see record.py). test_clients.py and
test_projects.py check the programs that use the client libraries.
"""

import asyncio
import contextlib
import json
import pathlib
import unittest
from collections.abc import Collection
from typing import Any

from rig import (
    Member,
    Postgres,
    new_folder,
    run,
    run_tenure,
    until,
)

from . import surface
from .exchanges import PROGRAMS, play
from .job_records import change_job, read_job_records
from .likeness import missing
from .member import attempt_command, start_member
from .write_data import leaseholders, reads, repeat_job, start_cluster, start_restored

HERE = pathlib.Path(__file__).parent
FORMATS = sorted((HERE / "data").iterdir())
RELEASES = sorted(PROGRAMS.iterdir())
#: These have no dump of PostgreSQL, and no record of their restored backup.
WITHOUT_DUMP = {"1", "2", "3"}


def without_revision(fields: dict[str, Any]) -> dict[str, Any]:
    return {name: value for name, value in fields.items() if name != "revision"}


class Released(unittest.TestCase):
    def setUp(self) -> None:
        self.stack = contextlib.ExitStack()
        self.addCleanup(self.stack.close)
        self.folder = new_folder(self.stack)

    def assert_says(
        self, recorded: Any, answer: Any, what: str, varying: Collection[str] = ()
    ) -> None:
        differences = missing(recorded, answer, varying)
        self.assertEqual(differences, [], f"{what}: {recorded}\nis now {answer}")

    def unpack(self, archive: pathlib.Path) -> pathlib.Path:
        folder = self.folder / f"{archive.parent.name}-{archive.name}"
        folder.mkdir()
        run("tar", "--extract", "--gzip", "--file", archive, "--directory", folder)
        return folder


class Data(Released):
    def start(self, folder: pathlib.Path, *flags: str) -> Member:
        token = (folder / "admin.token").read_text().strip()
        return start_member(
            self.stack, folder, ["--config", str(folder / "tenure.toml"), *flags], token
        )

    def test_data_folders_open_completely(self) -> None:
        for version in FORMATS:
            expected = json.loads((version / "expected.json").read_text())
            for name in ("single", "snapshot"):
                with self.subTest(version=version.name, name=name):
                    folder = self.unpack(version / f"{name}.tar.gz")
                    member = self.start(folder)
                    self.assert_says(expected[name], reads(member), "reads")
                    self.assert_goes_on(member, expected[name])
                    member.kill()
                    # A restart must also read the entries that this version appended to the old
                    # log.
                    again = self.start(folder)
                    status, lease = again.http("GET", "/v1/leases/default/new")
                    self.assertEqual((status, lease["held"]["holder"]), (200, "h"))
                    again.kill()

    def assert_goes_on(self, member: Member, expected: Any) -> None:
        """Holders keep their grants, and new tokens are above all old ones."""
        primary = next(
            lease for lease in expected["leases"]["leases"] if lease["name"] == "db/primary"
        )
        extend = {"name": "db/primary", "token": primary["held"]["token"], "instance": "11"}
        self.assertEqual(member.http("POST", "/v1/extend", extend)[0], 200)
        status, refused = member.http(
            "POST", "/v1/claim", {"name": "db/primary", "holder": "other"}
        )
        self.assertEqual((status, refused["error"]["code"]), (409, "held"))
        status, granted = member.http(
            "POST", "/v1/claim", {"name": "new", "holder": "h", "ttl_ms": 86_400_000}
        )
        self.assertEqual(status, 200, granted)
        held = [lease["held"]["token"] for lease in expected["leases"]["leases"] if "held" in lease]
        ended = [end["end"]["token"] for end in expected["history"]["ends"]]
        self.assertGreater(int(granted["token"]), max(map(int, held + ended)))

    def test_units_keep_their_tokens(self) -> None:
        for version in FORMATS:
            with self.subTest(version=version.name):
                folder = self.unpack(version / "single.tar.gz")
                member = self.start(folder)
                member.token = (folder / "unit.token").read_text().strip()
                claim = {"namespace": "prod", "name": "mysql", "holder": "mysql/0"}
                self.assertEqual(member.http("POST", "/v1/claim", claim)[0], 200)
                status, refused = member.http("POST", "/v1/claim", claim | {"holder": "mysql/1"})
                self.assertEqual((status, refused["error"]["code"]), (403, "forbidden"))

    def test_version_7_keeps_its_rules(self) -> None:
        member = self.start(self.unpack(HERE / "data/7/single.tar.gz"))
        app = attempt_command(
            member, "token", "create", "billing", "--role", "app", "--namespace", "prod"
        )
        self.assertEqual(repeat_job(member, app.stdout), 403)
        self.assertNotIn("created_at_ms", str(reads(member)["tokens"]))
        member.etcd("/v3/lease/grant", {"ID": 99, "TTL": 600})
        limited = attempt_command(member, "namespace", "set", "etcd", "--ttl-max", "50s")
        self.assertIn("loses its lease", limited.stderr)
        _, renewed = member.etcd("/v3/lease/keepalive", {"ID": 99})
        self.assertIn(int(renewed["result"]["TTL"]), range(1, 50))

    def test_first_token_that_ended_before_version_8_stays_invalid(self) -> None:
        folder = self.unpack(HERE / "data/7/single.tar.gz")
        member = self.start(folder)
        first = (folder / "admin.token").read_text().split("-")[2]
        member.token = attempt_command(
            member, "token", "create", "new", "--role", "operator"
        ).stdout.strip()

        def operate(*words: str) -> None:
            done = attempt_command(member, *words)
            self.assertEqual(done.returncode, 0, done.stderr)

        def revision() -> int:
            return int(member.http("GET", "/v1/leases")[1]["revision"])

        operate("token", "revoke", first)
        operate("backup", f"{folder}/revoked.backup")
        operate("token", "forget", first)
        operate("backup", f"{folder}/7.backup")
        before = revision()
        operate("members", "upgrade")
        until("the record of the first token", lambda: revision() == before + 2)
        operate("backup", f"{folder}/8.backup")
        member.kill()
        for flags in (
            "7.backup --from . --folder 7",
            "8.backup --data 8",
            "revoked.backup --data revoked",
        ):
            run_tenure("restore", "--allow-volatile-data", *flags.split(), cwd=folder)
        (folder / "7/admin.token").write_text((folder / "admin.token").read_text())
        others = [self.start(folder, "--data", f"{folder}/{name}") for name in ("8", "revoked")]
        for new in (self.start(folder / "7"), *others):
            self.assertEqual(new.http("GET", "/v1/tokens")[0], 401)

    def test_older_reports_yield_their_schedule_after_an_upgrade(self) -> None:
        for archive in ("10/single.tar.gz", "ead7e687/snapshot.tar.gz"):
            with self.subTest(archive=archive):
                folder = self.unpack(HERE / "data" / archive)
                member = self.start(folder)
                status, refused = member.http(
                    "POST", "/v1/jobs/pause", {"name": "cron", "paused": True}
                )
                self.assertEqual((status, refused["error"]["code"]), (409, "version"))
                upgrade = attempt_command(member, "members", "upgrade")
                self.assertEqual(upgrade.returncode, 0, upgrade.stderr)
                change_job(member, "pause", name="cron", paused=True)
                member.kill()
                records = read_job_records(self.start(folder))
                self.assertEqual(records["cron"]["schedule"], ["0 3 * * *", "UTC"])
                self.assertTrue(records["cron"]["paused_by"])
                self.assertNotIn("schedule", records["nightly"])
                self.assertEqual(
                    [row["attempts"] for row in records["nightly"]["occurrences"]], [2]
                )

    def test_members_form_their_cluster_again(self) -> None:
        for version in FORMATS:
            with self.subTest(version=version.name), contextlib.ExitStack() as stack:
                expected = json.loads((version / "expected.json").read_text())["cluster"]
                folder = self.unpack(version / "cluster.tar.gz")
                for member in start_cluster(stack, folder):
                    self.assert_says(expected, reads(member), member.address)

    def test_dumps_of_postgresql_open_completely(self) -> None:
        database = Postgres(self.stack)
        versions = [version for version in FORMATS if version.name not in WITHOUT_DUMP]
        self.assertTrue(versions)
        for version in versions:
            with self.subTest(version=version.name):
                self.assert_dump_opens(database, version)

    def assert_dump_opens(self, database: Postgres, version: pathlib.Path) -> None:
        text = (version / "expected.json").read_text()
        # A server that finds its schema in another database raises the revision.
        expected = json.loads(text, object_hook=without_revision)["postgresql"]
        folder = self.unpack(version / "postgresql.tar.gz")
        database.query("DROP SCHEMA IF EXISTS tenure CASCADE")
        database.run("pg_restore", "--exit-on-error", str(folder / "dump"))
        member = self.start(folder, "--store", database.url)
        member.wait_until_serving()
        self.assert_says(expected["reads"], reads(member), "reads")
        self.assert_goes_on(member, expected["reads"])
        until("the new grant's row", lambda: "|new|" in leaseholders(database)[-1])
        self.assertEqual(leaseholders(database)[:-1], expected["leaseholders"])
        self.assertEqual(database.query("TABLE tenure.fences"), "counter|41")
        member.kill()
        again = self.start(folder, "--store", database.url)
        again.wait_until_serving()
        self.assertEqual(again.http("GET", "/v1/leases/default/new")[1]["held"]["holder"], "h")
        again.kill()

    def test_backups_are_restored(self) -> None:
        for version in FORMATS:
            with self.subTest(version=version.name):
                backup = version / "backup"
                run_tenure("backup", "--check", backup)
                folder = self.folder / f"restored-{version.name}"
                member = start_restored(self.stack, backup, folder)
                if version.name not in WITHOUT_DUMP:
                    expected = json.loads((version / "expected.json").read_text())["restored"]
                    self.assert_says(expected, reads(member), "reads")
                status, lease = member.http("GET", "/v1/leases/default/db/primary")
                self.assertEqual(status, 200, lease)
                self.assertEqual(lease["last_end"]["why"], "restored")
                status, refused = member.http(
                    "POST", "/v1/claim", {"name": "db/primary", "holder": "other"}
                )
                self.assertEqual((status, refused["error"]["code"]), (409, "cooldown"))
                member.kill()


class Programs(Released):
    def test_programs_get_the_answers_that_they_know(self) -> None:
        for program in sorted(PROGRAMS.glob("*/*.txt")):
            with self.subTest(release=program.parent.name, program=program.name):
                folder = self.folder / f"{program.parent.name}-{program.stem}"
                folder.mkdir()
                member = start_member(self.stack, folder, ["--dev", "--juju", "--data", "data"])
                compared = asyncio.run(self.compare(member, program.read_text()))
                self.assertGreater(compared, 5)

    async def compare(self, member: Member, text: str) -> int:
        compared = 0
        async for step, received in play(member, text):
            self.assert_says(step.recorded, received, step.request, step.varying)
            compared += len(step.recorded)
        return compared

    def test_commands_have_their_output_and_exit_codes(self) -> None:
        for release in RELEASES:
            member = start_member(self.stack, self.folder, ["--dev", "--data", release.name])
            for command in json.loads((release / "commands.json").read_text()):
                with self.subTest(release=release.name, command=command["words"]):
                    done = attempt_command(member, *command["words"])
                    self.assertEqual(done.returncode, command["exit"], done.stderr)
                    self.assertRegex(done.stdout, command["stdout"])

    def test_commands_keep_their_flags_and_variables(self) -> None:
        for release in RELEASES:
            for command, names in json.loads((release / "flags.json").read_text()).items():
                with self.subTest(release=release.name, command=command):
                    unlisted = set(names) - set(surface.flags(command))
                    gone = [name for name in unlisted if not surface.is_hidden_flag(command, name)]
                    self.assertEqual(gone, [])

    def test_settings_metrics_and_routes_keep_their_names(self) -> None:
        current = surface.names()
        for release in RELEASES:
            for kind, names in json.loads((release / "names.json").read_text()).items():
                with self.subTest(release=release.name, kind=kind):
                    self.assertTrue(names)
                    self.assertEqual(set(names) - set(current[kind]), set())
