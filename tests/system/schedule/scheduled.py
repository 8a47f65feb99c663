"""A replica in Python. Usage: scheduled.py NAME CRON ZONE MAX_SECONDS COMMAND..."""

import asyncio
import os
import sys

import tenure

NAME, CRON, ZONE, SECONDS, *COMMAND = sys.argv[1:]


async def work(guard: tenure.Guard) -> None:
    env = os.environ | {"TENURE_OCCURRENCE": str(guard.occurrence)}
    child = await asyncio.create_subprocess_exec(*COMMAND, env=env)
    try:
        assert await child.wait() == 0, "the command failed"
    finally:
        if child.returncode is None:
            child.kill()
            await child.wait()


async def main() -> None:
    async with tenure.open() as session:
        await session.schedule(NAME, work, cron=CRON, zone=ZONE, ttl=5, max_time=int(SECONDS))


asyncio.run(main())
