"""A critical section with fencing: increments a counter in PostgreSQL, and loses no update.

DATABASE_URL names a database with the schema of ../counter.sql.

Usage: python counter.py HOLDER
"""

import os
import sys
import time

import psycopg
import tenure

HOLDER = sys.argv[1]
STALE_TOKEN = "TN001"
service = tenure.Service(holder=HOLDER)


def increment(database: psycopg.Connection, token: int) -> None:
    [(value,)] = database.execute("SELECT read_counter(%s)", [token])
    print(f"{HOLDER} read {value} with token {token}", flush=True)
    time.sleep(0.5)  # If another holder reads meanwhile, the database rejects our write.
    database.execute("SELECT write_counter(%s, %s)", [token, value + 1])
    print(f"{HOLDER} wrote {value + 1} with token {token}", flush=True)


with psycopg.connect(os.environ["DATABASE_URL"], autocommit=True) as database:
    while True:
        try:
            with service.lock("counter", timeout=60, ttl=5) as guard:
                increment(database, guard.token)
        except (tenure.NotAcquired, tenure.LeaseLost) as error:
            print(error, file=sys.stderr)
        except psycopg.Error as error:
            if error.sqlstate != STALE_TOKEN:
                raise
            print(f"{HOLDER} was fenced off: {error}", file=sys.stderr)
