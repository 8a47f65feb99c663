"""A program written against the blocking client of release 11062400. Never change it.

async_service.py covers the results and exceptions, which both clients share.
"""

import contextlib
from datetime import timedelta
from typing import assert_type

import tenure.sync

TTL = timedelta(minutes=2)
HOUR = timedelta(hours=1)
session = tenure.sync.open(tls=None, token=None, namespace="n", holder="h")


def jobs() -> None:
    with session.once_each("hourly", HOUR, ttl=TTL, remember=2 * HOUR, at_most_once=True) as guard:
        key = assert_type(guard.occurrence, str | None)
    assert key
    ran = []
    for wanted in (key, "v1", "v1"):
        with contextlib.suppress(tenure.Done), session.once_for("hourly", wanted, ttl=TTL) as guard:
            ran.append(guard.occurrence)
    assert ran == ["v1"]


def guards() -> None:
    guard = session.hold("a", ttl=TTL)
    assert (guard.namespace, guard.holder) == ("n", "h")
    assert guard.wait_ending(timeout=timedelta(milliseconds=1)) is None
    assert session.queue("a").total == 0
    guard.release(cooldown=HOUR)
    assert session.get("a").cooldown


def elections() -> None:
    election: tenure.sync.Election = session.election(
        "e", holder="a", ttl=TTL, value="0", namespace="n"
    )
    guard = election.campaign(value="1", timeout=HOUR)
    election.proclaim(value="2")
    assert election.leader() == next(election.observe()) == tenure.Leader("a", guard.token, "2")
    election.resign()
    assert election.lead(work=lambda _: election.health().leading) is True

    def work(guard: tenure.sync.Guard) -> None:
        election.stop()
        guard.lost()

    election.lead(work)
    assert election.leader() is None


with session:
    jobs()
    guards()
    elections()
print("passed")
