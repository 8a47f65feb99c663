"""A program with one schedule. Usage: scheduler.py NAME API FINISH_WITHIN STEP...

Each run of the job takes the next STEP, which is a Python statement."""

import asyncio
import os
import signal
import sys
import threading
import time
from datetime import UTC, datetime
from typing import Any

import tenure

name, api, finish_within, *steps = sys.argv[1:]
cron = f"0 {(datetime.now(UTC).hour + 12) % 24} * * *"
options: dict[str, Any] = {"cron": cron, "zone": "UTC", "finish_within": float(finish_within)}
session: Any = tenure.open() if api == "asyncio" else tenure.sync.open()


def terminate() -> None:
    os.kill(os.getpid(), signal.SIGTERM)


def stay(guard: Any, seconds: float) -> None:
    ends = time.monotonic() + seconds
    while time.monotonic() < ends:
        guard.ensure_held()
        time.sleep(0.01)


def work(guard: object) -> None:
    exec(steps.pop(0), globals() | {"guard": guard})


async def main() -> None:
    async with session:
        await session.schedule(name, tenure.in_thread(work), **options)


exec(os.environ["SETUP"])
if api == "asyncio":
    asyncio.run(main())
elif api == "main":
    session.schedule(name, work, **options)
else:
    threading.Thread(target=lambda: session.schedule(name, work, **options), daemon=True).start()
    while True:
        time.sleep(0.01)
