"""A replica of a Flask service with a leader, shards, a lock in a request, and a scheduled job.

DATABASE_URL names a database with the schema of ../../web.sql.

Usage, in this folder: PORT=8080 gunicorn
"""

import os
import sys
import threading

import psycopg
import tenure
from flask import Flask

app = Flask(__name__)
service = tenure.Service("billing")
connections = threading.Semaphore(10)


def execute(statement: str, *values: object) -> None:
    with connections, psycopg.connect(os.environ["DATABASE_URL"], autocommit=True) as database:
        database.execute(statement, values)


@service.leader("leader", every=1)
def sweep(guard: tenure.sync.Guard) -> None:
    execute("INSERT INTO sweeps VALUES (%s)", guard.token)


@service.shards("outbox", count=4, every=2)
def relay(shard: tenure.sync.Shard) -> None:
    execute("INSERT INTO relays VALUES (%s, %s)", shard.slot, shard.token)


@service.job("report", cron="* * * * *", zone="UTC", retry_after=5)
def report(guard: tenure.sync.ScheduledRun) -> None:
    execute("INSERT INTO reports VALUES (%s, %s)", guard.occurrence, guard.token)


@app.post("/charge/<account>")
def charge(account: str) -> tuple[str, int]:
    try:
        with service.lock("account", account, timeout=30) as guard:
            execute("INSERT INTO charges VALUES (%s, %s)", account, guard.token)
    except (tenure.TenureError, psycopg.Error) as error:
        print(f"the charge of {account} failed: {error}", file=sys.stderr)
        return "", 503
    return "", 200


@app.get("/healthz")
def healthz() -> tuple[str, int]:
    health = service.health()
    return health.reason, 200 if health.healthy else 503
