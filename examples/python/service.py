"""A replica of a service, of which one leads at a time. The environment configures it.

Usage: python service.py
"""

import asyncio
import sys

import tenure


async def work(guard: tenure.Guard) -> None:
    print(f"leads with token {guard.token}", flush=True)
    try:
        await asyncio.Future()  # Cancelled after a loss, a revoke or SIGTERM.
    finally:
        print(f"stopped with token {guard.token}", flush=True)


async def main() -> None:
    async with tenure.open() as session:
        await session.election("billing/leader", ttl=5).lead(work, restart_after=2)


try:
    asyncio.run(main())
except (tenure.TenureError, ValueError) as error:
    sys.exit(str(error))
