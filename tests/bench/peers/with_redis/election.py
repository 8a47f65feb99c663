"""Election with a lock. The library does not extend it, so each step does."""

import contextlib
import os
import sys
import time

import redis
from redis.exceptions import LockNotOwnedError

holder = sys.argv[1]
client = redis.Redis("127.0.0.1", int(os.environ["PORT"]))

while True:
    with contextlib.suppress(LockNotOwnedError), client.lock("leader", timeout=5) as lock:
        print(f"{holder} acquired leader", flush=True)
        while lock.reacquire():
            print(f"{holder} works on leader", flush=True)
            time.sleep(0.5)
