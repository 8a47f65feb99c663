"""A failover of PostgreSQL can undo the migration of an earlier release's schema."""

import contextlib

from rig import Postgres, until

from .stored import start_lone, unpack

RAISED = "migration: raised the cluster version"


def test_migration_repeats_after_a_failover(stack: contextlib.ExitStack) -> None:
    folder = unpack(stack, "386727de", "postgresql")
    primary = Postgres(stack)
    primary.run("pg_restore", "--exit-on-error", folder / "dump")
    standby = Postgres(stack, standby_of=primary)
    standby.stop()
    url = primary.url.replace(f":{primary.port}/", f":{primary.port},127.0.0.1:{standby.port}/")
    member = start_lone(stack, folder, "--store", url)
    version = member.ask("/v1/hello")["cluster_version"]
    assert member.log.read_text().count(RAISED) == 1

    primary.stop()
    standby.start()
    assert standby.query("SELECT pg_promote()") == "t"
    until("the second migration", lambda: member.log.read_text().count(RAISED) == 2)
    assert member.ask("/v1/hello")["cluster_version"] == version
    assert "held" in member.ask("/v1/leases/default/db/primary")
