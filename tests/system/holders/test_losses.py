"""A cluster that may have forgotten a grant does not give its lease a second holder."""
# promise:one-believer promise:pause promise:database-failover

import base64
import contextlib
import time

import pytest
from rig import Member, Postgres, Starting, Tenure, attempt_tenure, new_folder, run_tenure

from .commands import STORES, attempt, claim, spawn, start

pytestmark = pytest.mark.workers(4)


def assert_paused(member: Member) -> None:
    member.wait_until_serving()
    for line in (
        "claim forgotten",
        "acquire forgotten --timeout 1s",
        "wait forgotten --timeout 1s",
        "wait forgotten --timeout 0",
    ):
        done = attempt(member.address, line)
        assert done.returncode == 1 and "resume-grants" in done.stderr, (line, done)
    assert "paused" in attempt(member.address, "get forgotten").stderr


def assert_operator_ends_pause(stack: contextlib.ExitStack, member: Member) -> None:
    waiters = [spawn(stack, member.address, flags) for flags in ("forgotten", "--slots 2 pool")]
    for waiter in waiters:
        waiter.wait_until(lambda output: "paused" in output)
    assert attempt(member.address, "members resume-grants").returncode == 0
    assert "grants_paused_ms" not in member.ask("/v1/leases/default/forgotten")
    for waiter in waiters:
        waiter.wait_until(lambda output: "working" in output)


def lose_a_grant(cluster: Tenure) -> int:
    """Fails over to a standby that lacks the grant of `forgotten`. Returns the token of `kept`."""
    assert cluster.database is not None
    kept = claim(cluster.endpoints, "claim kept --ttl 10m")
    with cluster.database.losing_commits():
        claim(cluster.endpoints, "claim forgotten --ttl 50s")
    return kept


def restored(stack: contextlib.ExitStack, on_postgres: bool, *flags: str) -> Member:
    """A new cluster from a backup that lacks the grant of `forgotten`."""
    old = start(stack)
    claim(old.endpoints, "claim before")
    old.operate("backup", "backup")
    claim(old.endpoints, "claim forgotten --ttl 50s")
    old.kill()
    place = f"--store={Postgres(stack).url}" if on_postgres else "--data=new"
    run_tenure("restore", "backup", place, "--allow-volatile-data", *flags, cwd=old.folder)
    member = Member(stack, old.folder, ["--dev", place], number=2).start()
    member.wait_until_serving()
    return member


def test_failover_pauses_new_grants_and_keeps_extends(stack: contextlib.ExitStack) -> None:
    cluster = start(stack, 2, on_postgres=True)
    kept = lose_a_grant(cluster)
    for member in cluster.members:
        assert_paused(member)
    assert attempt(cluster.endpoints, f"extend kept --token {kept}").returncode == 0
    assert_operator_ends_pause(stack, cluster.follower())


def test_failover_pauses_the_locks_of_etcd(stack: contextlib.ExitStack) -> None:
    cluster = start(stack, on_postgres=True, etcd=True)
    [member] = cluster.members
    lease = member.etcd("/v3/lease/grant", {"TTL": 600})[1]["ID"]

    def put(key: bytes, lease: str = "0") -> int:
        return member.etcd("/v3/kv/put", {"key": base64.b64encode(key).decode(), "lease": lease})[0]

    assert put(b"own", lease) == 200
    lose_a_grant(cluster)
    member.wait_until_serving()
    assert (put(b"lock", lease), put(b"own", lease), put(b"plain")) == (503, 200, 200)
    assert member.etcd("/v3/lease/grant", {"TTL": 600})[0] == 503


@pytest.mark.slow
def test_pause_ends_after_a_minute_despite_a_restart(stack: contextlib.ExitStack) -> None:
    cluster = start(stack, on_postgres=True)
    lose_a_grant(cluster)
    failed_over = time.monotonic()
    assert_paused(cluster.members[0])
    cluster.members[0].restart()
    claim(cluster.endpoints, "acquire forgotten")
    assert time.monotonic() - failed_over > 59


def test_lossless_database_pauses_only_after_a_loss_that_a_server_has_seen(
    stack: contextlib.ExitStack,
) -> None:
    with Starting():
        database = Postgres(stack)
        flags = ["--dev", f"--store={database.url}&lossless=true"]
        member = Member(stack, new_folder(stack), flags).start()
    database.switch_over()
    member.wait_until_serving()
    claim(member.address, "claim after")
    with database.losing_commits():
        claim(member.address, "claim forgotten --ttl 50s")
    assert_paused(member)


def test_database_without_fsync_is_refused(stack: contextlib.ExitStack) -> None:
    with Starting():
        url = Postgres(stack, flags=["--fsync=off"]).url
    refused = Member(stack, new_folder(stack), ["--dev", f"--store={url}"])
    with pytest.raises(AssertionError, match=r"(?s)exited.*fsync = off.*lossless=true"):
        refused.start()
    Member(stack, new_folder(stack), ["--dev", f"--store={url}&lossless=true"]).start()


@STORES
def test_restore_pauses_new_grants(stack: contextlib.ExitStack, on_postgres: bool) -> None:
    member = restored(stack, on_postgres)
    assert_paused(member)
    assert_operator_ends_pause(stack, member)


def test_restore_that_discards_grants_does_not_pause(stack: contextlib.ExitStack) -> None:
    claim(restored(stack, False, "--discard-grants").address, "claim forgotten")


def test_recovery_pauses_new_grants(stack: contextlib.ExitStack) -> None:
    cluster = start(stack, 3)
    survivor = cluster.follower()
    survivor.stop()
    claim(cluster.endpoints, "claim forgotten --ttl 50s")
    cluster.kill()
    words = (
        "recover",
        str(survivor.number),
        "--sole-survivor",
        "--data=new",
        "--allow-volatile-data",
    )
    recovery = attempt_tenure(*words, cwd=cluster.folder)
    assert recovery.returncode == 0, recovery.stderr
    assert_paused(Member(stack, cluster.folder, ["--dev", "--data=new"], number=4).start())
