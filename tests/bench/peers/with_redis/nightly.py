"""Once a night: a lock, and a key that marks the job as done for 21.6 hours."""

import os
import sys
import time

import redis

holder = sys.argv[1]
client = redis.Redis("127.0.0.1", int(os.environ["PORT"]))

with client.lock("nightly", timeout=5) as lock:
    if not client.exists("nightly-done"):
        for _ in range(6):
            lock.reacquire()
            print(f"{holder} works on nightly", flush=True)
            time.sleep(0.5)
        client.set("nightly-done", holder, ex=77_760)
        print(f"{holder} finished", flush=True)
