"""A replica of a web service with a leader, a lock in a request, and a scheduled job.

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
from fastapi import FastAPI, Request, Response

connections = asyncio.Semaphore(10)


def execute_blocking(statement: str, *values: object) -> None:
    with psycopg.connect(os.environ["DATABASE_URL"], autocommit=True) as database:
        database.execute(statement, values)


async def execute(statement: str, *values: object) -> None:
    async with connections:
        # Unlike asyncio.to_thread, this keeps the lease until the thread has ended.
        await tenure.in_thread(execute_blocking)(statement, *values)


async def sweep(guard: tenure.Guard) -> None:
    while True:
        await execute("INSERT INTO sweeps VALUES (%s)", guard.token)
        await asyncio.sleep(1)


async def report(guard: tenure.Guard) -> None:
    await execute("INSERT INTO reports VALUES (%s, %s)", guard.occurrence, guard.token)


@asynccontextmanager
async def lifespan(app: FastAPI) -> AsyncIterator[dict[str, object]]:
    # At a shutdown, the session closes first, and that ends both tasks.
    async with asyncio.TaskGroup() as tasks, tenure.open() as session:
        election = session.election("billing/leader")
        tasks.create_task(election.lead(sweep, restart_after=2))
        job = session.schedule(
            "billing/report",
            report,
            cron="* * * * *",
            zone="UTC",
            attempts=4,
            retry_after=5,
            finish_within=20,
        )
        tasks.create_task(job)
        yield {"session": session, "election": election}


app = FastAPI(lifespan=lifespan)


@app.post("/charge/{account}")
async def charge(account: str, request: Request) -> Response:
    try:
        async with request.state.session.hold(f"billing/account/{account}", timeout=30) as guard:
            await execute("INSERT INTO charges VALUES (%s, %s)", account, guard.token)
    except (tenure.TenureError, psycopg.Error) as error:
        print(f"the charge of {account} failed: {error}", file=sys.stderr)
        return Response(status_code=503)
    return Response()


@app.get("/healthz")
async def healthz(request: Request) -> Response:
    return Response(status_code=200 if request.state.election.health().healthy else 503)


if __name__ == "__main__":
    uvicorn.run(app, port=int(os.environ.get("PORT", "8080")), access_log=False)
