"""What happens to a Patroni cluster. A scenario yields the name of each step that has passed."""

import contextlib
import json
import shutil
from collections.abc import Callable, Iterator

import page
from clusters import Etcd, Tenure
from pairs import TTL_SECONDS, Pair, new_store
from servers import new_folder, wait_for
from writers import Demoted, TwoPrimaries, check_no_demotion

Scenario = Callable[[contextlib.ExitStack, list[str], bool], Iterator[str]]


@contextlib.contextmanager
def must_fail(kind: type[AssertionError]) -> Iterator[None]:
    try:
        yield
    except kind:
        return
    raise AssertionError(f"the check did not report {kind.__name__}")


def switch_over(pair: Pair) -> None:
    pair.shell(f"patronictl switchover --force --candidate {pair.replica.name}")
    pair.settle(pair.replica)


def failover(stack: contextlib.ExitStack, patroni: list[str], is_control: bool) -> Iterator[str]:
    """The database's nodes fail."""
    pair = Pair(stack, patroni, new_store(stack, is_control))
    yield "bootstrap"
    switch_over(pair)
    yield "switchover"

    pair.primary.crash()
    pair.writers[pair.replica].wait_for_write()
    yield "failover after a crash of the primary"
    pair.primary.start()
    pair.settle(pair.replica)
    yield "return of the old primary as a replica"

    # Without a watchdog, nothing demotes a database that has lost its Patroni.
    pair.primary.kill()
    pair.writers[pair.replica].wait_for_write()
    pair.writers[pair.primary].wait_for_write()
    with must_fail(TwoPrimaries):
        pair.check_one_primary()
    yield "the check finds two primaries if only Patroni is killed"


def outage(stack: contextlib.ExitStack, patroni: list[str], is_control: bool) -> Iterator[str]:
    """The store's members fail."""
    store = new_store(stack, is_control)
    pair = Pair(stack, patroni, store)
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
    yield "no demotion after a kill of the store's leader"

    # Patroni stays with a member until that fails. Each stop lasts until Patroni has had to notice.
    for member in store.members:
        member.stop()
        pair.wait_for_keep_alive()
        store.start()
    pair.wait_for_keep_alive()
    check_unchanged()
    yield "no demotion while the store's members restart in turn"

    for member in store.members[1:]:
        member.kill()
    wait_for("a demotion", lambda: pair.primary.status().get("role") == "replica")
    store.start()
    pair.settle(pair.wait_for_leader())
    if pair.primary is not writer.node:
        switch_over(pair)
    with must_fail(Demoted):
        check_no_demotion(writer, period)
    yield "the check finds the demotion without a quorum, and the cluster recovers"


def move(stack: contextlib.ExitStack, patroni: list[str], is_control: bool) -> Iterator[str]:
    """The page's steps from etcd to Tenure. The control moves to another etcd."""
    pause, copy, resume = page.blocks("Move a running Patroni cluster")
    old, new = Etcd(stack), new_store(stack, is_control)
    pair = Pair(stack, patroni, old)
    # The cluster gets a history, and a setting that no file has.
    switch_over(pair)
    pair.shell("patronictl edit-config --force --set maximum_lag_on_failover=7654321")
    wait_for("the history", lambda: pair.value("history"))
    writer = pair.writers[pair.primary]
    period = writer.wait_for_write()

    pair.shell(pause)
    for node in pair.nodes:
        node.stop()
    kept = {name: pair.value(name) for name in ("initialize", "config", "history")}
    folder = new_folder(stack)
    values = {"http://etcd.example:2379": old.urls[0], "https://a.example:2379": new.urls[0]}
    if isinstance(new, Tenure):
        (folder / "patroni.token").write_text(new.new_token("patroni", namespace=page.KEYSPACE))
        values["keyspace=patroni"] = f"keyspace={page.KEYSPACE}"
        (folder / "tenure/ca").mkdir(parents=True)
        shutil.copyfile(new.ca, folder / "tenure/ca/client.crt")
    else:
        values |= {
            "ETCDCTL_USER=keyspace=patroni:$(cat patroni.token)": "",
            "--cacert tenure/ca/client.crt": "",
        }
    pair.shell(page.fill(copy, values), folder)
    old.members[0].kill()
    pair.use(new)
    assert {name: pair.value(name) for name in kept} == kept
    pair.primary.start()
    wait_for("the leader key", lambda: pair.value("leader") == pair.primary.name)
    pair.replica.start()
    pair.settle(pair.primary)
    pair.shell(resume)
    pair.wait_for_keep_alive()
    check_no_demotion(writer, period)
    settings = json.loads(pair.value("config"))
    assert settings["maximum_lag_on_failover"] == 7654321 and not settings.get("pause"), settings
    yield "move from etcd without an interruption of writes"
    switch_over(pair)
    yield "switchover after the move"


def tokens(stack: contextlib.ExitStack, patroni: list[str], is_control: bool) -> Iterator[str]:
    """The primary's token is replaced, and then revoked. Its database stays healthy throughout."""
    store = new_store(stack, is_control)
    assert isinstance(store, Tenure), "etcd has no tokens of Tenure"
    pair = Pair(stack, patroni, store)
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
    yield "no demotion when the token is replaced"

    revoke("second")
    pair.writers[pair.replica].wait_for_write(after_seconds=1)
    pair.check_one_primary()
    yield "failover from a running primary that cannot extend its lease"
    pair.configure(node, "misplaced", namespace="db")
    node.stop()
    node.start()
    wait_for("the denial", lambda: "permission denied" in node.log.read_text())
    pair.writers[pair.replica].wait_for_write(after_seconds=5)
    pair.check_one_primary()
    yield "no second primary with a token of another namespace"
    pair.configure(node, "third")
    node.stop()
    node.start()
    pair.settle(pair.replica)
    yield "return with a new token"


SCENARIOS: dict[str, Scenario] = {each.__name__: each for each in (failover, outage, move, tokens)}
