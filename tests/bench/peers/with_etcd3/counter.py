"""A critical section. The revision of the lock's key is the fencing token."""

import os
import sys
import time

import etcd3
import psycopg

holder = sys.argv[1]
client = etcd3.client("127.0.0.1", int(os.environ["PORT"]))
database = psycopg.connect(os.environ["DATABASE_URL"], autocommit=True)

while True:
    lock = client.lock("counter", ttl=5)
    if lock.acquire():
        owner, key = client.get(lock.key)
        if owner != lock.uuid:
            continue
        token = key.create_revision
        try:
            [(value,)] = database.execute("SELECT read_counter(%s)", [token])
            print(f"{holder} read {value} with token {token}", flush=True)
            time.sleep(0.5)
            database.execute("SELECT write_counter(%s, %s)", [token, value + 1])
            print(f"{holder} wrote {value + 1} with token {token}", flush=True)
        except psycopg.Error as error:
            if error.sqlstate != "TN001":
                raise
        lock.release()
