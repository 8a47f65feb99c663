"""A FastAPI service with a scheduled job. Each minute, one of its replicas runs the job.

Usage, with TENURE_ENDPOINTS set: uvicorn scheduled:app
"""

from collections.abc import AsyncIterator
from contextlib import asynccontextmanager

import tenure
from fastapi import FastAPI

service = tenure.Service("billing")


@service.job("report", cron="* * * * *", zone="UTC", max_time=30)
async def report(guard: tenure.sync.ScheduledRun) -> None:
    print(f"runs {guard.occurrence}, scheduled at {guard.scheduled_at}", flush=True)


@asynccontextmanager
async def lifespan(app: FastAPI) -> AsyncIterator[None]:
    async with service:
        yield


app = FastAPI(lifespan=lifespan)
