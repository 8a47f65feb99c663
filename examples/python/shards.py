"""Sharding: the workers share 20 shards evenly, and each shard has one owner.

Usage: python shards.py HOLDER
"""

import sys

import tenure

HOLDER = sys.argv[1]
service = tenure.Service(holder=HOLDER)


@service.shards("shards", count=20, every=0.5, ttl=5)
def serve(shard: tenure.sync.Shard) -> None:
    # One write keeps the lines of several threads apart. shard.slot is the shard's number.
    print(f"{HOLDER} works on {shard.name} with token {shard.token}\n", end="", flush=True)


service.run()
