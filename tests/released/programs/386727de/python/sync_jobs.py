"""A program written against the blocking client of release 386727de. Never change it."""

import queue
import unittest
from concurrent.futures import ThreadPoolExecutor
from datetime import timedelta

import tenure.sync
from tenure.testing import Server

TTL = timedelta(minutes=2)
MOMENT = timedelta(milliseconds=1)
raises = unittest.TestCase().assertRaises


def leads_again(session: tenure.sync.Session) -> None:
    election = session.election("e", ttl=TTL)
    tokens = []

    def work(guard: tenure.sync.Guard) -> None:
        tokens.append(guard.token)
        if len(tokens) == 1:
            raise LookupError
        election.stop()

    election.lead(work, restart_after=MOMENT)
    assert len(set(tokens)) == 2


def lock_belongs_to_no_thread(session: tenure.sync.Session) -> None:
    guard = session.hold("a", ttl=TTL, owned=False)
    # With an owner, this would be a NestedHold.
    with raises(tenure.Refused) as refused:
        session.hold("a", ttl=TTL, timeout=0.05)
    assert refused.exception.code == "still_held"
    guard.release()
    session.claim("b", ttl=TTL, owned=False).release()
    session.hold_all(["c", "d"], ttl=TTL, owned=False).release()
    session.claim_all(["e", "f"], ttl=TTL, owned=False).release()


def fired_job_is_retried(server: Server) -> None:
    keys: queue.Queue[str | None] = queue.Queue()

    def work(guard: tenure.sync.Guard) -> None:
        keys.put(guard.occurrence)
        raise OSError("a secret")

    with ThreadPoolExecutor() as threads, server.session as session:
        schedule = threads.submit(
            session.schedule,
            "report",
            work,
            cron="@yearly",
            zone="UTC",
            attempts=2,
            retry_after=MOMENT,
            finish_within=TTL,
            report_messages=False,
            ttl=TTL,
        )
        first = server.fire("report", timeout=TTL)
        assert (first.state, first.reason) == ("failed", "OSError")
        assert [keys.get(), keys.get()] == [first.key, first.key]
    schedule.result()


with tenure.sync.connect() as service:
    leads_again(service)
    lock_belongs_to_no_thread(service)
with Server() as kit:
    fired_job_is_retried(kit)
print("passed")
