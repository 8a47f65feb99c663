"""Sharding: workers share 20 shards. Each takes up to 7, so any three workers cover all.

Usage: python shards.py HOLDER
"""

import asyncio
import sys

import tenure

HOLDER = sys.argv[1]


async def serve(shard: tenure.Guard) -> None:
    while True:  # shard.slot is the shard's number.
        print(f"{HOLDER} works on {shard.name} with token {shard.token}", flush=True)
        await asyncio.sleep(0.5)


async def keep_a_shard(session: tenure.Session, delay: float) -> None:
    await asyncio.sleep(delay)  # Lets workers that start together get equal shares.
    while True:
        try:
            async with session.hold("shards", slots=20, ttl=5) as shard:
                await shard.run(serve(shard))
        except tenure.LeaseLost as error:
            print(error, file=sys.stderr)


async def main() -> None:
    async with tenure.connect(holder=HOLDER) as session, asyncio.TaskGroup() as tasks:
        for number in range(7):
            tasks.create_task(keep_a_shard(session, number * 0.5))


asyncio.run(main())
