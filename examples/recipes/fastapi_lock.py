"""A FastAPI service whose blocking endpoint runs under a lock, which a dependency takes.

Usage, with TENURE_ENDPOINTS set: uvicorn fastapi_lock:app
"""

import time
from collections.abc import AsyncIterator
from typing import Annotated

import tenure
from fastapi import Depends, FastAPI

app = FastAPI()
service = tenure.Service("billing")


# A waiting request needs none of FastAPI's 40 threads, because this dependency is async.
async def lock(account: int) -> AsyncIterator[tenure.sync.Guard]:
    async with service.lock("account", account, timeout=30) as guard:
        yield guard


@app.post("/accounts/{account}/charge")
def charge(guard: Annotated[tenure.sync.Guard, Depends(lock)]) -> dict[str, int]:
    print(f"begins with token {guard.token}", flush=True)
    time.sleep(0.01)  # Charge the account.
    print(f"ends with token {guard.token}", flush=True)
    return {"token": guard.token}
