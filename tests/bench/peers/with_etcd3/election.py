"""Election with a lock. The library does not refresh it, so each step does."""

import os
import sys
import time

import etcd3

holder = sys.argv[1]
client = etcd3.client("127.0.0.1", int(os.environ["PORT"]))

while True:
    lock = client.lock("leader", ttl=5)
    if lock.acquire():
        print(f"{holder} acquired leader", flush=True)
        while lock.refresh()[0].TTL > 0:
            print(f"{holder} works on leader", flush=True)
            time.sleep(0.5)
