"""Leader election: one process works, and the others wait to take over.

Usage: python election.py HOLDER
"""

import asyncio
import os
import sys

import tenure

ENDPOINTS = os.environ.get("TENURE_ENDPOINTS", "localhost:7400")
HOLDER = sys.argv[1]


async def lead(token: int) -> None:
    while True:
        print(f"{HOLDER} works on leader with token {token}", flush=True)
        await asyncio.sleep(0.5)


async def main() -> None:
    async with tenure.connect(ENDPOINTS) as session:
        while True:
            try:
                async with await session.hold("leader", holder=HOLDER, ttl=5) as guard:
                    await guard.run(lead(guard.token))  # Cancelled if the lease is lost.
            except tenure.LeaseLost as error:
                print(error, file=sys.stderr)


asyncio.run(main())
