"""At most three at a time. The library has no semaphore, so this polls three locks."""

import contextlib
import itertools
import os
import sys
import time

import redis

holder = sys.argv[1]
client = redis.Redis("127.0.0.1", int(os.environ["PORT"]))

for slot in itertools.cycle(range(3)):
    lock = client.lock(f"gpu/{slot}", timeout=5, blocking=False)
    with contextlib.suppress(redis.exceptions.LockError), lock:
        print(f"{holder} acquired gpu/{slot}", flush=True)
        for _ in range(4):
            lock.reacquire()
            print(f"{holder} works on gpu/{slot}", flush=True)
            time.sleep(0.5)
    time.sleep(0.2)
