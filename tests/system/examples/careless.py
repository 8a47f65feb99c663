"""A wrong election, which the rig must reject: the leader never checks its lease."""

import asyncio
import os
import sys

import tenure


async def main(holder: str) -> None:
    async with tenure.connect(os.environ["TENURE_ENDPOINTS"]) as session:
        guard = await session.hold("leader", holder=holder, ttl=5)
        while True:
            print(f"{holder} works on leader with token {guard.token}", flush=True)
            await asyncio.sleep(0.1)


asyncio.run(main(sys.argv[1]))
