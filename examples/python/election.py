"""Leader election: one process works, and the others wait to take over.

Usage: python election.py HOLDER
"""

import asyncio
import sys

import tenure

HOLDER = sys.argv[1]


async def work(guard: tenure.Guard) -> None:
    while True:  # Cancelled if the lease is lost.
        print(f"{HOLDER} works on leader with token {guard.token}", flush=True)
        await asyncio.sleep(0.5)


async def main() -> None:
    async with tenure.open(holder=HOLDER) as session:
        await session.election("leader", ttl=5).lead(work, restart_after=5)


asyncio.run(main())
