"""A FastAPI service. Every replica serves requests, and one also runs the background work.

Usage, with TENURE_ENDPOINTS set: uvicorn fastapi_app:app
"""

import asyncio
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from dataclasses import asdict

import tenure
from fastapi import FastAPI, Request
from fastapi.responses import JSONResponse


async def work(guard: tenure.Guard) -> None:
    print(f"leads with token {guard.token}", flush=True)
    try:
        while True:
            await asyncio.sleep(1)  # Do one step of the leader's work.
    finally:
        print(f"stopped with token {guard.token}", flush=True)


@asynccontextmanager
async def lifespan(app: FastAPI) -> AsyncIterator[dict[str, tenure.Election]]:
    async with tenure.open() as session:  # The service also starts while Tenure is down.
        election = session.election("billing/leader")
        leading = asyncio.create_task(election.lead(work, restart_after=5))
        yield {"election": election}
        election.stop()
        await leading


app = FastAPI(lifespan=lifespan)


@app.get("/healthz")
async def healthz(request: Request) -> JSONResponse:
    health = request.state.election.health()
    return JSONResponse(asdict(health), status_code=200 if health.healthy else 503)
