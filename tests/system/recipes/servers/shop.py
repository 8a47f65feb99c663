"""The service of test_servers.py. Each work prints its start and its end.

A work waits until the folder GATES has a file of its kind. The leader's gate never opens.
"""

import asyncio
import contextlib
import os
import subprocess
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import tenure
from tenure.sync import Guard

GATES = Path(os.environ["GATES"])
YEARLY = "17 4 9 7 *"

service = tenure.Service("billing")
declare_leader = service.leader("leader", every=1)
declare_job = service.job(
    "job", cron=YEARLY, zone="UTC", finish_within=float(os.environ.get("FINISH_WITHIN", "20"))
)


@contextlib.contextmanager
def printing(kind: str, guard: Guard) -> Iterator[None]:
    os.write(1, f"{kind} begins {guard.token} {os.getpid()}\n".encode())
    try:
        yield
    finally:
        os.write(1, f"{kind} ends {guard.token} {os.getpid()}\n".encode())


def work(kind: str, guard: Guard) -> None:
    with printing(kind, guard):
        while not (GATES / kind).exists():
            guard.sleep(0.05)


async def work_async(kind: str, guard: Guard) -> None:
    with printing(kind, guard):
        while not (GATES / kind).exists():
            await asyncio.sleep(0.05)


def finish_job() -> None:
    """The process may be exiting by now. Threads and exit codes must still work."""
    with ThreadPoolExecutor() as pool:
        assert pool.submit(int, "1").result() == 1
    assert subprocess.call(["false"]) == 1


def charge(account: str, timeout: float) -> int:
    try:
        with service.lock("account", account, timeout=timeout) as guard:
            work("lock", guard)
    except tenure.Busy:
        return 409
    except tenure.NotAcquired:
        return 503
    return 200


def declare_blocking_work() -> None:
    declare_leader(lambda guard: work("leader", guard))

    @declare_job
    def job(guard: Guard) -> None:
        work("job", guard)
        finish_job()
