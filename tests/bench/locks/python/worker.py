"""The workers for Python and for the commands. The first argument chooses one.

../workers.py describes the other arguments, the input and the output.
"""

import asyncio
import contextlib
import ctypes
import json
import os
import subprocess
import sys
import time
from collections.abc import Awaitable, Callable
from concurrent.futures import ThreadPoolExecutor, wait

import redis
import redis.asyncio
import tenure

LANGUAGE, SYSTEM, ADDRESS, NAME = sys.argv[1:5]
SLOTS = int(sys.argv[5]) or None
THREADS = int(os.environ["THREADS"])
HOLD, PAUSE = (int(os.environ[name]) / 1_000 for name in ("HOLD", "PAUSE"))
REDIS_TTL = 15
SERVICE_TIMEOUT = 60
PR_SET_CHILD_SUBREAPER = 36

Samples = list[tuple[float, int]]


def repeat(cycle: Callable[[str], int], name: str, start: float, seconds: float) -> Samples:
    samples: Samples = []
    while not samples or samples[-1][0] < seconds:
        token = cycle(name)
        if PAUSE:
            time.sleep(PAUSE)
        samples.append((time.monotonic() - start, token))
    return samples


def work(token: int) -> int:
    if HOLD:
        time.sleep(HOLD)
    return token


async def work_async(token: int) -> int:
    if HOLD:
        await asyncio.sleep(HOLD)
    return token


def compute(deadline: float) -> None:
    """Gives up the GIL only when the interpreter demands it."""
    while time.monotonic() < deadline:
        sum(range(100))


def run_threads(cycle: Callable[[str], int]) -> None:
    names = [f"{NAME}-{thread}" for thread in range(THREADS)]
    with ThreadPoolExecutor(THREADS) as pool:
        for seconds in map(float, sys.stdin):
            start = time.monotonic()
            rounds = [pool.submit(repeat, cycle, name, start, seconds) for name in names]
            if os.environ["BUSY"]:
                compute(start + seconds)
            wait(rounds)
            for each in rounds:
                print(json.dumps(each.result()), flush=True)


async def run_task(cycle: Callable[[], Awaitable[int]]) -> None:
    while line := await asyncio.to_thread(sys.stdin.readline):
        samples: Samples = []
        seconds = float(line)
        start = time.monotonic()
        while not samples or samples[-1][0] < seconds:
            token = await cycle()
            samples.append((time.monotonic() - start, token))
        print(json.dumps(samples), flush=True)


def sync_tenure() -> None:
    def cycle(name: str) -> int:
        with session.hold(name, slots=SLOTS) as guard:
            return work(guard.token)

    with tenure.sync.connect() as session:
        run_threads(cycle)


def sync_service() -> None:
    def cycle(name: str) -> int:
        with service.lock(name, timeout=SERVICE_TIMEOUT) as guard:
            return work(guard.token)

    service = tenure.Service()
    run_threads(cycle)


def sync_redis() -> None:
    def cycle(name: str) -> int:
        with client.lock(name, timeout=REDIS_TTL):
            return work(0)

    with redis.Redis.from_url(f"redis://{ADDRESS}", max_connections=THREADS) as client:
        run_threads(cycle)


async def asyncio_tenure() -> None:
    async def cycle() -> int:
        async with session.hold(NAME, slots=SLOTS) as guard:
            return await work_async(guard.token)

    async with tenure.connect() as session:
        await run_task(cycle)


async def asyncio_service() -> None:
    async def cycle() -> int:
        async with service.lock(NAME, timeout=SERVICE_TIMEOUT) as guard:
            return await work_async(guard.token)

    async with tenure.Service() as service:
        await run_task(cycle)


async def asyncio_redis() -> None:
    async def cycle() -> int:
        async with client.lock(NAME, timeout=REDIS_TTL):
            return await work_async(0)

    async with redis.asyncio.Redis.from_url(f"redis://{ADDRESS}") as client:
        await run_task(cycle)


def reap_orphans(flags: int) -> None:
    with contextlib.suppress(ChildProcessError):
        while os.waitpid(-1, flags)[0]:
            pass


def command(*words: str) -> None:
    def cycle(name: str) -> int:
        done = subprocess.run(
            [*words, name, "--", "true"], stdin=subprocess.DEVNULL, capture_output=True, check=False
        )
        assert done.returncode == 0, done
        # Zombies would slow down a command that reads /proc.
        reap_orphans(os.WNOHANG)
        return 0

    # The kernel adds a process's CPU time to the parent that waits for it. The worker adopts the
    # processes that a command leaves behind, so that their time counts too.
    assert ctypes.CDLL(None).prctl(PR_SET_CHILD_SUBREAPER, 1, 0, 0, 0) == 0
    for seconds in map(float, sys.stdin):
        samples = repeat(cycle, NAME, time.monotonic(), seconds)
        reap_orphans(0)
        print(json.dumps(samples), flush=True)


def lead() -> None:
    service = tenure.Service()

    @service.leader(NAME)
    def serve(guard: tenure.sync.Guard) -> None:
        print(flush=True)
        guard.sleep(3_600)

    service.run()


def lead_with_command() -> None:
    run = ["run", "--standby", NAME, "--", "sh", "-c", "echo; exec sleep 3600"]
    os.execv(os.environ["TENURE_BIN"], ["tenure", *run])


match LANGUAGE, SYSTEM:
    case "command", _ if os.environ["ROLE"]:
        lead_with_command()
    case _ if os.environ["ROLE"]:
        lead()
    case "sync", "tenure":
        sync_tenure()
    case "service", "tenure":
        sync_service()
    case "async-service", "tenure":
        asyncio.run(asyncio_service())
    case "sync" | "service", "valkey":
        sync_redis()
    case "asyncio", "tenure":
        asyncio.run(asyncio_tenure())
    case "asyncio" | "async-service", "valkey":
        asyncio.run(asyncio_redis())
    case "command", "tenure":
        command(os.environ["TENURE_BIN"], "run", *([f"--slots={SLOTS}"] if SLOTS else []))
    case "command", "etcd":
        command("etcdctl", "lock", f"--endpoints={ADDRESS}")
