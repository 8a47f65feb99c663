"""At most three at a time. The library has no semaphore, so this polls three locks."""

import itertools
import os
import sys
import time

import etcd3

holder = sys.argv[1]
client = etcd3.client("127.0.0.1", int(os.environ["PORT"]))

for slot in itertools.cycle(range(3)):
    lock = client.lock(f"gpu/{slot}", ttl=5)
    if lock.acquire(timeout=0):
        print(f"{holder} acquired gpu/{slot}", flush=True)
        for _ in range(4):
            if lock.refresh()[0].TTL <= 0:
                break
            print(f"{holder} works on gpu/{slot}", flush=True)
            time.sleep(0.5)
        lock.release()
    time.sleep(0.2)
