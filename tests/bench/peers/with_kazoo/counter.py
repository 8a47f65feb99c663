"""A critical section. The sequence number of the lock's node is the fencing token."""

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
    lock = client.Lock("/counter", holder)
    with contextlib.suppress(KazooException), lock:
        token = int(lock.node[-10:])
        try:
            [(value,)] = database.execute("SELECT read_counter(%s)", [token])
            print(f"{holder} read {value} with token {token}", flush=True)
            time.sleep(0.5)
            database.execute("SELECT write_counter(%s, %s)", [token, value + 1])
            print(f"{holder} wrote {value + 1} with token {token}", flush=True)
        except psycopg.Error as error:
            if error.sqlstate != "TN001":
                raise
