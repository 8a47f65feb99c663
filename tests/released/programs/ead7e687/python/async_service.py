"""A program written against the asyncio client of release ead7e687. Never change it."""

import asyncio
import os
import subprocess
import tempfile
import unittest
from datetime import UTC, datetime
from typing import assert_type

import tenure

TTL = 120
HOUR = 3600
CRON = "* * * * *"
raises = unittest.TestCase().assertRaises


def command(*words: str) -> int:
    return subprocess.call([os.environ["TENURE_BIN"], *words], stdout=subprocess.DEVNULL)


async def forever() -> None:
    await asyncio.Event().wait()


async def jobs(session: tenure.Session) -> None:
    noon = datetime(2026, 12, 26, 12, 20, tzinfo=UTC)
    assert tenure.occurrence_key("minute", noon) == "2026-12-26T12:20Z"
    assert issubclass(tenure.Interrupted, tenure.LeaseLost)
    with raises(tenure.Interrupted):
        async with session.once_for("migrate", "v1", ttl=TTL, max_time=0.01) as guard:
            await guard.run(forever)
    async with session.once_for("migrate", "v1", ttl=TTL, stop_margin=1) as guard:
        assert assert_type(guard.scheduled_at, datetime | None) is None
    async with session.once_each("hourly", "hour", ttl=TTL, stop_margin=1, max_time=HOUR) as guard:
        instance = assert_type(guard.instance, int)
    async with session.once("spaced", per=HOUR, ttl=TTL, stop_margin=1) as guard:
        assert guard.instance != instance


async def leads(session: tenure.Session) -> None:
    election = session.election("e", ttl=TTL)

    async def work(_: tenure.Guard) -> None:
        assert election.health().connected
        raise LookupError

    with raises(LookupError):
        await election.lead(work, stop_margin=1)


async def schedules(session: tenure.Session) -> None:
    runs: asyncio.Queue[tenure.Guard] = asyncio.Queue()

    async def work(guard: tenure.Guard) -> None:
        runs.put_nowait(guard)
        await forever()

    with raises(tenure.BadCall):
        await session.schedule("tick", work, cron="never", zone="UTC")
    schedule = asyncio.create_task(
        session.schedule(
            name="tick",
            work=work,
            cron=CRON,
            zone="UTC",
            catch_up=HOUR,
            max_time=HOUR,
            at_most_once=False,
            holder="h",
            ttl=TTL,
            value="1",
            namespace="default",
            stop_margin=1,
        )
    )
    guard = await runs.get()
    assert guard.scheduled_at == datetime.fromisoformat(f"{guard.occurrence}Z")
    await session.close()
    await schedule


async def main() -> None:
    async with tenure.connect() as session:
        await jobs(session)
        await leads(session)
        await schedules(session)


async def access_file(path: str) -> None:
    flags = ["--role", "app", "-n", "prod", "--access-file", path]
    assert command("token", "create", "shop", *flags) == 0
    for name in ("TENURE_ENDPOINTS", "TENURE_CA", "TENURE_CREDENTIAL"):
        del os.environ[name]
    os.environ["TENURE_ACCESS_FILE"] = path
    # This is the longest ttl of a direct acquire.
    async with tenure.connect() as session, session.hold("shop", ttl=30) as guard:
        assert guard.namespace == "prod"


# After this failed run, the schedule catches up instead of waiting for the next minute.
assert command("run", "tick", "--cron", CRON, "--zone", "UTC", "--", "false") == 1
asyncio.run(main())
with tempfile.TemporaryDirectory() as folder:
    asyncio.run(access_file(f"{folder}/shop.json"))
print("passed")
