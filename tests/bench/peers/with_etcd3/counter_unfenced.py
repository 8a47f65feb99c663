"""A critical section with the lock alone, which has no fencing token."""

import os
import sys
import time

import etcd3
import psycopg

holder = sys.argv[1]
client = etcd3.client("127.0.0.1", int(os.environ["PORT"]))
database = psycopg.connect(os.environ["DATABASE_URL"], autocommit=True)

while True:
    lock = client.lock("unfenced", ttl=5)
    # `with lock` would enter its block even if the wait timed out.
    if lock.acquire():
        [(value,)] = database.execute("SELECT value FROM counter")
        print(f"{holder} read {value}", flush=True)
        time.sleep(0.5)
        database.execute("UPDATE counter SET value = %s", [value + 1])
        print(f"{holder} wrote {value + 1}", flush=True)
        lock.release()
