"""A replica of a service, of which one leads at a time. The environment configures it.

Usage: python service.py
"""

import asyncio
import sys

import tenure

service = tenure.Service("billing")


@service.leader("leader", ttl=5)
async def work(guard: tenure.sync.Guard) -> None:
    print(f"leads with token {guard.token}", flush=True)
    try:
        await asyncio.Future()  # Cancelled after a loss, a revoke or SIGTERM.
    finally:
        print(f"stopped with token {guard.token}", flush=True)


try:
    service.run()
except (tenure.TenureError, ValueError) as error:
    sys.exit(str(error))
