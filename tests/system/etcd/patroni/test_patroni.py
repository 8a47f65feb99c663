"""Runs two unchanged Patroni nodes with real PostgreSQL on three members, with TLS and tokens.

Patroni's configuration comes from docs/reference/etcd.md. Its default timeouts make each test wait
most of the time, so the tests run side by side. Each prints the steps that have passed.
"""

import contextlib
import json
import shutil

import pytest
from rig import Cluster, Process, Tenure, new_folder, until

from ..clusters import Etcd, install_etcd
from . import page
from .pairs import TTL_SECONDS, Pair, SecureTenure
from .writers import Demoted, TwoPrimaries, check_no_demotion

pytestmark = [pytest.mark.slow, pytest.mark.workers(4), pytest.mark.prepare(call=install_etcd)]


@pytest.fixture(params=["tenure", "control"])
def store(stack: contextlib.ExitStack, request: pytest.FixtureRequest) -> Cluster:
    return Etcd(stack, 3) if request.param == "control" else SecureTenure(stack)


def switch_over(pair: Pair) -> None:
    pair.shell(f"patronictl switchover --force --candidate {pair.replica.name}")
    pair.settle(pair.replica)


def test_failover(stack: contextlib.ExitStack, store: Cluster) -> None:
    """The database's nodes fail."""
    pair = Pair(stack, store)
    print("bootstrap")
    switch_over(pair)
    print("switchover")

    pair.primary.crash()
    pair.writers[pair.replica].wait_for_write()
    print("failover after a crash of the primary")
    pair.primary.start()
    pair.settle(pair.replica)
    print("return of the old primary as a replica")

    # Without a watchdog, nothing demotes a database that has lost its Patroni.
    pair.primary.kill()
    pair.writers[pair.replica].wait_for_write()
    pair.writers[pair.primary].wait_for_write()
    with pytest.raises(TwoPrimaries):
        pair.check_one_primary()
    print("the check finds two primaries if only Patroni is killed")


def test_outage(stack: contextlib.ExitStack, store: Cluster) -> None:
    """The store's members fail."""
    pair = Pair(stack, store)
    writer = pair.writers[pair.primary]
    period, key = writer.wait_for_write(), pair.key("leader")

    def check_unchanged() -> None:
        check_no_demotion(writer, period)
        assert pair.key("leader") == key, "the leader key has changed"
        pair.check_one_primary()

    store.leader().kill()
    writer.wait_for_write(after_seconds=TTL_SECONDS + 5)
    check_unchanged()
    store.start()
    print("no demotion after a kill of the store's leader")

    # Patroni stays with a member until that fails. Each stop lasts until Patroni has had to notice.
    for member in store.members:
        member.stop()
        pair.wait_for_keep_alive()
        store.start()
    pair.wait_for_keep_alive()
    check_unchanged()
    print("no demotion while the store's members restart in turn")

    for member in store.members[1:]:
        member.kill()
    until("a demotion", lambda: pair.primary.status().get("role") == "replica")
    store.start()
    pair.settle(pair.wait_for_leader())
    if pair.primary is not writer.node:
        switch_over(pair)
    with pytest.raises(Demoted):
        check_no_demotion(writer, period)
    print("the check finds the demotion without a quorum, and the cluster recovers")


def test_cut_off_member(stack: contextlib.ExitStack, store: Cluster) -> None:
    """Patroni repeats a failed watch without a pause, so a member must accept it without a leader."""
    pair = Pair(stack, store)
    for member in store.members[1:]:
        member.kill()
    until("a demotion", lambda: pair.primary.status().get("role") == "replica")
    failures = sum(node.log.read_text().count("watchprefix failed") for node in pair.nodes)
    print(f"{failures} failed watches")
    # Patroni also ends its watch whenever it tries another member.
    assert failures < 100


@pytest.mark.root
def test_slow_syncs(stack: contextlib.ExitStack) -> None:
    """With the page's settings, the primary outlasts syncs of 4 s on all members."""
    store = SecureTenure(stack)
    pair = Pair(stack, store)
    [settings] = page.blocks("Patroni on slow disks")
    pair.shell(settings)
    until("the failsafe key", lambda: all(n.name in pair.value("failsafe") for n in pair.nodes))
    pair.wait_for_keep_alive()
    writer = pair.writers[pair.primary]
    period = writer.wait_for_write()

    tracers = [Process(stack, member.log.with_suffix(".strace")) for member in store.members]
    delay = ["--trace=fsync,fdatasync", "--inject=fsync,fdatasync:delay_enter=4s"]
    for member, tracer in zip(store.members, tracers, strict=True):
        tracer.spawn(["strace", "--follow-forks", *delay, f"--attach={member.pid}"])
    for tracer in tracers:
        tracer.wait_until(lambda output: "DELAYED" in output)
    for _ in range(4):
        writer.wait_for_write(after_seconds=TTL_SECONDS)
        check_no_demotion(writer, period)
    for tracer in tracers:
        tracer.stop()
    pair.wait_for_keep_alive()
    check_no_demotion(writer, period)
    pair.check_one_primary()


def test_move(stack: contextlib.ExitStack, store: Cluster) -> None:
    """The page's steps from etcd to Tenure. The control moves to another etcd."""
    pause, copy, resume = page.blocks("Move a running Patroni cluster")
    old = Etcd(stack)
    pair = Pair(stack, old)
    # The cluster gets a history, and a setting that no file has.
    switch_over(pair)
    pair.shell("patronictl edit-config --force --set maximum_lag_on_failover=7654321")
    until("the history", lambda: pair.value("history"))
    writer = pair.writers[pair.primary]
    period = writer.wait_for_write()

    pair.shell(pause)
    for node in pair.nodes:
        node.stop()
    kept = {name: pair.value(name) for name in ("initialize", "config", "history")}
    folder = new_folder(stack)
    values = {
        "http://etcd.example:2379": old.members[0].etcd_url,
        "https://a.example:2379": store.members[0].etcd_url,
    }
    if isinstance(store, Tenure):
        (folder / "patroni.token").write_text(
            store.new_token("patroni", "app-admin", page.KEYSPACE)
        )
        values["keyspace=patroni"] = f"keyspace={page.KEYSPACE}"
        (folder / "tenure/ca").mkdir(parents=True)
        shutil.copyfile(store.ca, folder / "tenure/ca/client.crt")
    else:
        values |= {
            "ETCDCTL_USER=keyspace=patroni:$(cat patroni.token)": "",
            "--cacert tenure/ca/client.crt": "",
        }
    pair.shell(page.fill(copy, values), folder)
    old.members[0].kill()
    pair.use(store)
    assert {name: pair.value(name) for name in kept} == kept
    pair.primary.start()
    until("the leader key", lambda: pair.value("leader") == pair.primary.name)
    pair.replica.start()
    pair.settle(pair.primary)
    pair.shell(resume)
    pair.wait_for_keep_alive()
    check_no_demotion(writer, period)
    settings = json.loads(pair.value("config"))
    assert settings["maximum_lag_on_failover"] == 7654321 and not settings.get("pause"), settings
    print("move from etcd without an interruption of writes")
    switch_over(pair)
    print("switchover after the move")


def test_tokens(stack: contextlib.ExitStack) -> None:
    """The primary's token is replaced, and then revoked. Its database stays healthy throughout."""
    store = SecureTenure(stack)
    pair = Pair(stack, store)
    node, writer = pair.primary, pair.writers[pair.primary]
    period = writer.wait_for_write()

    def revoke(name: str) -> None:
        # A token has the form tenure-token-ID-SECRET-CHECK.
        store.operate("token", "revoke", (store.folder / f"{name}.token").read_text().split("-")[2])

    pair.configure(node, "second")
    node.reload()
    pair.wait_for_keep_alive()
    revoke(node.name)
    writer.wait_for_write(after_seconds=TTL_SECONDS + 5)
    check_no_demotion(writer, period)
    print("no demotion when the token is replaced")

    revoke("second")
    pair.writers[pair.replica].wait_for_write(after_seconds=1)
    pair.check_one_primary()
    print("failover from a running primary that cannot extend its lease")
    pair.configure(node, "misplaced", namespace="db")
    node.stop()
    node.start()
    until("the denial", lambda: "permission denied" in node.log.read_text())
    pair.writers[pair.replica].wait_for_write(after_seconds=5)
    pair.check_one_primary()
    print("no second primary with a token of another namespace")
    pair.configure(node, "third")
    # While Patroni waits for its store, it loses a SIGTERM that arrives in a callback of pyOpenSSL.
    # It has not started PostgreSQL yet.
    node.kill()
    node.start()
    pair.settle(pair.replica)
    print("return with a new token")
