"""20 shards, each with a lock. Seven threads poll for a free one."""

import itertools
import os
import sys
import threading
import time

import etcd3

holder = sys.argv[1]
client = etcd3.client("127.0.0.1", int(os.environ["PORT"]))


def serve() -> None:
    for shard in itertools.cycle(range(20)):
        lock = client.lock(f"shards/{shard}", ttl=5)
        if lock.acquire(timeout=0):
            print(f"{holder} acquired shards/{shard}", flush=True)
            while lock.refresh()[0].TTL > 0:
                print(f"{holder} works on shards/{shard}", flush=True)
                time.sleep(0.5)
        time.sleep(0.2)


for task in range(7):
    threading.Timer(task * 0.5, serve).start()
