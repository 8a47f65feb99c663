"""A program written against the asyncio client of release 386727de. Never change it."""

import asyncio
import threading
from typing import assert_type

import tenure
from tenure.testing import FiredRun, Server

TTL = 120


async def leads_again(session: tenure.Session) -> None:
    election = session.election("e", ttl=TTL)
    tokens = []

    async def work(guard: tenure.Guard) -> None:
        tokens.append(guard.token)
        if len(tokens) == 1:
            raise LookupError
        election.stop()

    await election.lead(work, restart_after=0.001)
    assert len(set(tokens)) == 2


async def blocks_in_a_thread(session: tenure.Session) -> None:
    async with session.hold("a", ttl=TTL, owned=False) as guard:
        thread = await guard.run(tenure.in_thread(threading.get_ident))
    assert assert_type(thread, int) != threading.get_ident()


async def fired_job_is_retried(server: Server) -> None:
    """The first attempt fails. The second one finishes during a shutdown."""
    keys = []
    is_retried = asyncio.Event()
    has_finished = asyncio.Event()

    async def work(guard: tenure.Guard) -> None:
        keys.append(guard.occurrence)
        if len(keys) == 1:
            raise OSError("no disk")
        is_retried.set()
        await asyncio.sleep(0.05)
        has_finished.set()

    async with server.connect() as session:
        schedule = asyncio.create_task(
            session.schedule(
                "report",
                work,
                cron="@yearly",
                zone="UTC",
                attempts=2,
                retry_after=0.001,
                finish_within=60,
                report_messages=True,
                ttl=TTL,
            )
        )
        firing = asyncio.create_task(server.fire_async("report", namespace="default", timeout=60))
        await is_retried.wait()
    await schedule
    first = assert_type(await firing, FiredRun)
    assert (first.state, first.reason) == ("failed", "OSError: no disk")
    assert keys == [first.key, first.key] and has_finished.is_set()


async def main() -> None:
    async with tenure.connect() as session:
        await leads_again(session)
        await blocks_in_a_thread(session)
    with Server() as server:
        await fired_job_is_retried(server)


asyncio.run(main())
print("passed")
