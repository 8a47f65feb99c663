"""A critical section. A second key counts the fencing tokens."""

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
    with contextlib.suppress(LockNotOwnedError), client.lock("counter", timeout=5) as lock:
        token = client.incr("counter-token")
        # Raises if the lock expired before the token was drawn.
        lock.reacquire()
        try:
            [(value,)] = database.execute("SELECT read_counter(%s)", [token])
            print(f"{holder} read {value} with token {token}", flush=True)
            time.sleep(0.5)
            database.execute("SELECT write_counter(%s, %s)", [token, value + 1])
            print(f"{holder} wrote {value + 1} with token {token}", flush=True)
        except psycopg.Error as error:
            if error.sqlstate != "TN001":
                raise
