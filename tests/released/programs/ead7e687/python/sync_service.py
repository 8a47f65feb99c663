"""A program written against the blocking client of release ead7e687. Never change it."""

import os
import queue
import subprocess
import time
import unittest
from concurrent.futures import ThreadPoolExecutor
from datetime import datetime, timedelta
from typing import assert_type

import tenure.sync

TTL = timedelta(minutes=2)
HOUR = timedelta(hours=1)
MARGIN = timedelta(seconds=1)
CRON = "* * * * *"
raises = unittest.TestCase().assertRaises
session = tenure.sync.open()


def forever() -> None:
    while True:
        time.sleep(0.01)


def jobs() -> None:
    with raises(tenure.Interrupted), session.once_for("a", "v1", ttl=TTL, max_time=0.01) as guard:
        guard.run(forever)
    with session.once_for("a", "v1", ttl=TTL, stop_margin=MARGIN) as again:
        assert assert_type(again.instance, int) != guard.instance


def leads() -> None:
    election = session.election("e", ttl=TTL)

    def work(_: tenure.sync.Guard) -> None:
        assert election.health().connected
        raise LookupError

    with raises(LookupError):
        election.lead(work, stop_margin=MARGIN)


def schedules() -> None:
    # After this failed run, the schedule catches up instead of waiting for the next minute.
    failing = ["run", "tick", "--cron", CRON, "--zone", "UTC", "--", "false"]
    assert subprocess.call([os.environ["TENURE_BIN"], *failing]) == 1
    runs: queue.Queue[tenure.sync.Guard] = queue.Queue()
    with ThreadPoolExecutor() as threads:
        schedule = threads.submit(
            session.schedule,
            name="tick",
            work=runs.put,
            cron=CRON,
            zone="UTC",
            catch_up=HOUR,
            max_time=HOUR,
            at_most_once=True,
            holder="h",
            ttl=TTL,
            value="1",
            namespace="default",
            stop_margin=MARGIN,
        )
        guard = runs.get()
        session.close()
        schedule.result()
    assert guard.scheduled_at == datetime.fromisoformat(f"{guard.occurrence}Z")


with session:
    jobs()
    leads()
    schedules()
print("passed")
