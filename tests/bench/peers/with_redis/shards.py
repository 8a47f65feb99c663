"""20 shards, each with a lock. Seven threads poll for a free one."""

import contextlib
import itertools
import os
import sys
import threading
import time

import redis

holder = sys.argv[1]
client = redis.Redis("127.0.0.1", int(os.environ["PORT"]))


def serve() -> None:
    for shard in itertools.cycle(range(20)):
        lock = client.lock(f"shards/{shard}", timeout=5, blocking=False)
        with contextlib.suppress(redis.exceptions.LockError), lock:
            print(f"{holder} acquired shards/{shard}", flush=True)
            while lock.reacquire():
                print(f"{holder} works on shards/{shard}", flush=True)
                time.sleep(0.5)
        time.sleep(0.2)


for task in range(7):
    threading.Timer(task * 0.5, serve).start()
