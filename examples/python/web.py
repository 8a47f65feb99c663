"""A replica of a FastAPI service with a leader, shards, a lock in a request, and a scheduled job.

DATABASE_URL names a database with the schema of ../web.sql.

Usage: PORT=8080 python web.py
"""

import asyncio
import os
import sys
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager

import psycopg
import tenure
import uvicorn
from fastapi import FastAPI, Response

service = tenure.Service("billing")
connections = asyncio.Semaphore(10)


def execute_blocking(statement: str, *values: object) -> None:
    with psycopg.connect(os.environ["DATABASE_URL"], autocommit=True) as database:
        database.execute(statement, values)


async def execute(statement: str, *values: object) -> None:
    async with connections:
        await tenure.in_thread(execute_blocking)(statement, *values)


@service.leader("leader", every=1)
async def sweep(guard: tenure.sync.Guard) -> None:
    await execute("INSERT INTO sweeps VALUES (%s)", guard.token)


@service.shards("outbox", count=4, every=2)
async def relay(shard: tenure.sync.Shard) -> None:
    await execute("INSERT INTO relays VALUES (%s, %s)", shard.slot, shard.token)


@service.job("report", cron="* * * * *", zone="UTC", retry_after=5)
async def report(guard: tenure.sync.ScheduledRun) -> None:
    await execute("INSERT INTO reports VALUES (%s, %s)", guard.occurrence, guard.token)


@asynccontextmanager
async def lifespan(app: FastAPI) -> AsyncIterator[None]:
    async with service:
        yield


app = FastAPI(lifespan=lifespan)


@app.post("/charge/{account}")
async def charge(account: str) -> Response:
    try:
        async with service.lock("account", account, timeout=30) as guard:
            await execute("INSERT INTO charges VALUES (%s, %s)", account, guard.token)
    except (tenure.TenureError, psycopg.Error) as error:
        print(f"the charge of {account} failed: {error}", file=sys.stderr)
        return Response(status_code=503)
    return Response()


@app.get("/healthz")
async def healthz() -> Response:
    return Response(status_code=200 if service.health().healthy else 503)


if __name__ == "__main__":
    uvicorn.run(app, port=int(os.environ.get("PORT", "8080")), access_log=False)
