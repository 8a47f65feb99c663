"""A FastAPI service. Every replica serves requests, and one also runs the background work.

Usage, with TENURE_ENDPOINTS set: uvicorn fastapi_app:app
"""

import asyncio
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from dataclasses import asdict

import tenure
from fastapi import FastAPI
from fastapi.responses import JSONResponse

service = tenure.Service("billing")


@service.leader("leader")
async def work(guard: tenure.sync.Guard) -> None:
    print(f"leads with token {guard.token}", flush=True)
    try:
        await asyncio.Future()  # Consume a queue, for example.
    finally:
        print(f"stopped with token {guard.token}", flush=True)


@asynccontextmanager
async def lifespan(app: FastAPI) -> AsyncIterator[None]:
    async with service:
        yield


app = FastAPI(lifespan=lifespan)


@app.get("/healthz")
async def healthz() -> JSONResponse:
    health = service.health()
    return JSONResponse(asdict(health), status_code=200 if health.healthy else 503)
