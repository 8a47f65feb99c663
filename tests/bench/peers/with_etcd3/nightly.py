"""Once a night: a lock, and a key that marks the job as done for 21.6 hours."""

import os
import sys
import time

import etcd3

holder = sys.argv[1]
client = etcd3.client("127.0.0.1", int(os.environ["PORT"]))

lock = client.lock("nightly", ttl=5)
while not lock.acquire():
    pass
if client.get("nightly-done")[0] is None:
    for _ in range(6):
        if lock.refresh()[0].TTL <= 0:
            sys.exit("the lock is lost")
        print(f"{holder} works on nightly", flush=True)
        time.sleep(0.5)
    client.put("nightly-done", holder, lease=client.lease(77_760))
    print(f"{holder} finished", flush=True)
lock.release()
