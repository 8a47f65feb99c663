"""A critical section with the lock alone, which has no fencing token."""

import contextlib
import os
import sys
import time

import psycopg
import redis
from redis.exceptions import LockNotOwnedError

holder = sys.argv[1]
client = redis.Redis("127.0.0.1", int(os.environ["PORT"]))
database = psycopg.connect(os.environ["DATABASE_URL"], autocommit=True)

while True:
    with contextlib.suppress(LockNotOwnedError), client.lock("unfenced", timeout=5):
        [(value,)] = database.execute("SELECT value FROM counter")
        print(f"{holder} read {value}", flush=True)
        time.sleep(0.5)
        database.execute("UPDATE counter SET value = %s", [value + 1])
        print(f"{holder} wrote {value + 1}", flush=True)
