"""A critical section with the lock alone, which has no fencing token."""

import contextlib
import os
import sys
import time

import psycopg
from kazoo.client import KazooClient
from kazoo.exceptions import KazooException

holder = sys.argv[1]
client = KazooClient(f"127.0.0.1:{os.environ['PORT']}", timeout=5)
client.start()
database = psycopg.connect(os.environ["DATABASE_URL"], autocommit=True)

while True:
    with contextlib.suppress(KazooException), client.Lock("/unfenced", holder):
        [(value,)] = database.execute("SELECT value FROM counter")
        print(f"{holder} read {value}", flush=True)
        time.sleep(0.5)
        database.execute("UPDATE counter SET value = %s", [value + 1])
        print(f"{holder} wrote {value + 1}", flush=True)
