"""Like scheduled.py, but its work blocks the event loop, which extends the lease."""

import asyncio
import subprocess
import sys

import tenure

NAME, CRON, ZONE, SECONDS, *COMMAND = sys.argv[1:]


async def work(_: tenure.Guard) -> None:
    subprocess.run(COMMAND, check=True)  # noqa: ASYNC221 (this is the mistake under test)


async def main() -> None:
    async with tenure.open() as session:
        await session.schedule(NAME, work, cron=CRON, zone=ZONE, ttl=5, max_time=int(SECONDS))


asyncio.run(main())
