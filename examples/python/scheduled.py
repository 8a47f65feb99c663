"""A FastAPI service with a scheduled job. Each minute, one of its replicas runs the job.

Usage, with TENURE_ENDPOINTS set: uvicorn scheduled:app
"""

import asyncio
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager

import tenure
from fastapi import FastAPI


async def report(guard: tenure.Guard) -> None:
    print(f"runs {guard.occurrence}, scheduled at {guard.scheduled_at}", flush=True)


@asynccontextmanager
async def lifespan(app: FastAPI) -> AsyncIterator[dict[str, object]]:
    async with tenure.open() as session:  # The end of this block stops the job.
        job = session.schedule(
            "billing/report",
            report,
            cron="* * * * *",
            zone="UTC",
            max_time=30,
            attempts=4,
            finish_within=20,
        )
        yield {"job": asyncio.create_task(job)}


app = FastAPI(lifespan=lifespan)
