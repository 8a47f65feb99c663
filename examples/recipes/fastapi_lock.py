"""A FastAPI service whose blocking endpoint runs under a lock, which a dependency takes.

Usage, with TENURE_ENDPOINTS set: uvicorn fastapi_lock:app
"""

import asyncio
import time
from collections.abc import AsyncIterator, Iterator
from typing import Annotated

import tenure.sync
from fastapi import Depends, FastAPI

app = FastAPI()
session = tenure.sync.open()
# Each waiter blocks one of FastAPI's 40 threads. The holder needs a free one for its endpoint.
waiters = asyncio.Semaphore(20)


async def admit() -> AsyncIterator[None]:
    async with waiters:
        yield


def lock(account: int, _: Annotated[None, Depends(admit)]) -> Iterator[tenure.sync.Guard]:
    # This thread serves other requests before the release, so it must not own the guard.
    guard = session.hold(f"billing/accounts/{account}", timeout=30, owned=False)
    try:
        yield guard
    finally:
        guard.release()


@app.post("/accounts/{account}/charge")
def charge(guard: Annotated[tenure.sync.Guard, Depends(lock)]) -> dict[str, int]:
    guard.ensure_held()
    print(f"begins with token {guard.token}", flush=True)
    time.sleep(0.01)  # Charge the account.
    print(f"ends with token {guard.token}", flush=True)
    return {"token": guard.token}
