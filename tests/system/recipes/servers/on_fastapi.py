import asyncio
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager

import shop
import tenure
from fastapi import FastAPI, Response
from shop import service


@shop.declare_leader
async def lead(guard: tenure.sync.Guard) -> None:
    await shop.work_async("leader", guard)


@shop.declare_job
async def job(guard: tenure.sync.Guard) -> None:
    await shop.work_async("job", guard)
    await asyncio.to_thread(shop.finish_job)


@asynccontextmanager
async def lifespan(_: FastAPI) -> AsyncIterator[None]:
    async with service:
        yield


app = FastAPI(lifespan=lifespan)


@app.get("/healthz")
async def healthz() -> Response:
    return Response(status_code=200 if service.health().healthy else 503)


@app.post("/charge/{account}/{timeout}")
async def charge(account: str, timeout: int) -> Response:
    try:
        async with service.lock("account", account, timeout=timeout) as guard:
            await shop.work_async("lock", guard)
    except tenure.Busy:
        return Response(status_code=409)
    except tenure.NotAcquired:
        return Response(status_code=503)
    return Response()
