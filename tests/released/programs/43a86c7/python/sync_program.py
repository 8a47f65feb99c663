"""A program written against the blocking client of release 43a86c7. Never change it.

It names every public class, method, argument and attribute of `tenure.sync`, and mypy checks their
types. async_program.py covers the results and exceptions, which both clients share.
"""

import os
import queue
import ssl
import threading
import time
from collections.abc import Callable, Mapping
from typing import TypeVar, assert_type

import tenure.sync

Failure = TypeVar("Failure", bound=Exception)
ENDPOINT = os.environ["TENURE_ENDPOINTS"]
TTL = 120
PATIENCE = 60


def fails(kind: type[Failure], call: Callable[[], object]) -> Failure:
    try:
        call()
    except kind as error:
        return error
    raise AssertionError(f"no {kind.__name__}")


def add(first: int, *, second: int) -> int:
    return first + second


def guards(session: tenure.sync.Session, other: tenure.sync.Session) -> None:
    guard: tenure.sync.Guard = session.hold(
        "a",
        holder="h",
        ttl=TTL,
        value="1",
        namespace="n",
        timeout=PATIENCE,
        slots=None,
        reuse=False,
    )
    with guard as entered:
        assert entered is guard
        assert (guard.namespace, guard.name, guard.holder) == ("n", "a", "h")
        assert assert_type(guard.token, int) == 1
        assert assert_type(guard.slot, int | None) is None
        assert assert_type(guard.ttl, float) == TTL
        assert assert_type(guard.ending, tenure.Lost | None) is None
        assert guard.is_held() and 0 < guard.remaining() <= TTL and guard.held_for() > 0
        assert guard.lost(timeout=0.01) is None
        guard.ensure_held()
        assert assert_type(guard.run(add, 1, second=2), int) == 3
        guard.set_value(value="2")
        fails(tenure.NestedHold, lambda: session.hold("a", holder="h", namespace="n"))
        assert session.hold("a", holder="h", namespace="n", reuse=True) is guard

        lease: tenure.Lease = other.get(name="a", namespace="n")
        assert lease.held is not None and lease.held.value == "2"
        assert [one.name for one in other.list(namespace="n", prefix="a", holder="h")] == ["a"]
        assert other.count(namespace="n", prefix="a", holder="h") == 1
        assert other.check(name="a", token=1, namespace="n").holder == "h"
        refused = fails(tenure.Refused, lambda: other.claim("a", holder="other", namespace="n"))
        assert refused.code == "held"
    assert other.wait("a", after=1, timeout=PATIENCE, namespace="n") > 1

    guard = session.claim(name="b", holder="h", ttl=TTL, value=None, namespace="n", within=PATIENCE)
    guard.transfer(to="heir", force=True)
    assert other.history("b", namespace="n", limit=10)[-1].end.why == "transferred"


def losses(session: tenure.sync.Session, other: tenure.sync.Session) -> None:
    watcher: tenure.sync.Watcher = other.watch(name=None, prefix="c", after=None, namespace="n")
    guard = session.hold("c", holder="h", ttl=TTL, namespace="n")
    with watcher:
        event: tenure.Event = next(iter(watcher))
        assert (event.name, event.what, int(event.revision)) == ("c", "granted", watcher.revision)
    watcher.close()

    reported: queue.Queue[tenure.Lost] = queue.Queue()
    guard.on_lost(callback=reported.put)
    cancelled: list[tenure.sync.Cancelled] = []

    def work() -> None:
        other.revoke(name="c", token=guard.token, why="maintenance", now=True, namespace="n")
        try:
            threading.Thread(target=fails, args=(tenure.LeaseLost, extend)).start()
            for _ in range(100 * PATIENCE):
                time.sleep(0.01)
        except tenure.sync.Cancelled as error:
            cancelled.append(error)
            raise

    def extend() -> None:
        """Makes the session notice the revoke before its next regular extend."""
        guard.set_value("late")

    lost = fails(tenure.LeaseLost, lambda: guard.run(work)).lost
    assert cancelled and (lost.why, lost.reason) == ("revoked", "maintenance")
    assert guard.lost() == reported.get(timeout=PATIENCE) == lost


def jobs(session: tenure.sync.Session, other: tenure.sync.Session) -> None:
    job = session.once(
        name="job",
        per=3600,
        holder="h",
        ttl=TTL,
        value="v",
        namespace="n",
        timeout=PATIENCE,
        count_failures=True,
    )
    job.done()
    fails(tenure.Done, lambda: other.once("job", per=3600, holder="other", namespace="n"))
    session.hold("year", holder="h").release(cooldown=366 * 86_400)
    assert other.get("year", namespace="default").cooldown is not None


def pools_and_sets(session: tenure.sync.Session, other: tenure.sync.Session) -> None:
    slots = [one.hold("gpu", holder="h", ttl=TTL, slots=2) for one in (session, other)]
    assert [(guard.name, guard.slot) for guard in slots] == [("gpu/0", 0), ("gpu/1", 1)]

    both: tenure.sync.Guards = session.hold_all(
        names=["y", "x"], holder="h", ttl=TTL, value="v", namespace="n", timeout=PATIENCE
    )
    with both:
        mapping: Mapping[str, tenure.sync.Guard] = both
        assert sorted(mapping) == ["x", "y"] and both["x"].name == "x"
        assert both.is_held() and both.remaining() > 0 and both.run(add, 1, second=1) == 2
    both = other.claim_all(
        names=["z", "y"], holder="o", ttl=TTL, value=None, namespace="n", within=PATIENCE
    )
    both.release()
    assert not both.is_held()


def main() -> None:
    tls = ssl.create_default_context(cafile=os.environ["TENURE_CA"])
    other = tenure.sync.connect(ENDPOINT)
    with tenure.sync.connect(ENDPOINT, tls=tls, token=os.environ["TENURE_CREDENTIAL"]) as session:
        for part in (guards, losses, jobs, pools_and_sets):
            part(session, other)
    other.close()
    fails(tenure.Unavailable, lambda: other.get("a"))
    print("passed")


main()
