"""The workers for Python and for the commands. The first argument chooses one.

../workers.py describes the other arguments, the input and the output.
"""

import asyncio
import json
import os
import subprocess
import sys
import time
from collections.abc import Callable, Iterator

import redis
import redis.asyncio
import tenure

LANGUAGE, SYSTEM, ADDRESS, NAME = sys.argv[1:5]
SLOTS = int(sys.argv[5]) or None
REDIS_TTL = 15


def cycles(line: str) -> Iterator[Callable[[int], None]]:
    """Runs one round. Each item is a function that records the end of a cycle, with its token."""
    samples: list[tuple[float, int]] = []
    seconds = float(line)
    start = time.monotonic()
    while not samples or samples[-1][0] < seconds:
        yield lambda token: samples.append((time.monotonic() - start, token))
    print(json.dumps(samples), flush=True)


def sync_tenure() -> None:
    with tenure.sync.connect(ADDRESS) as session:
        for line in sys.stdin:
            for record in cycles(line):
                with session.hold(NAME, slots=SLOTS) as guard:
                    token = guard.token
                record(token)


def sync_redis() -> None:
    with redis.Redis.from_url(f"redis://{ADDRESS}") as client:
        for line in sys.stdin:
            for record in cycles(line):
                with client.lock(NAME, timeout=REDIS_TTL):
                    pass
                record(0)


async def asyncio_tenure() -> None:
    async with tenure.connect(ADDRESS) as session:
        while line := await asyncio.to_thread(sys.stdin.readline):
            for record in cycles(line):
                async with session.hold(NAME, slots=SLOTS) as guard:
                    token = guard.token
                record(token)


async def asyncio_redis() -> None:
    async with redis.asyncio.Redis.from_url(f"redis://{ADDRESS}") as client:
        while line := await asyncio.to_thread(sys.stdin.readline):
            for record in cycles(line):
                async with client.lock(NAME, timeout=REDIS_TTL):
                    pass
                record(0)


def command(*words: str) -> None:
    for line in sys.stdin:
        for record in cycles(line):
            done = subprocess.run(
                [*words, f"--endpoints={ADDRESS}", NAME, "--", "true"],
                stdin=subprocess.DEVNULL,
                capture_output=True,
                check=False,
            )
            assert done.returncode == 0, done
            record(0)


match LANGUAGE, SYSTEM:
    case "sync", "tenure":
        sync_tenure()
    case "sync", "redis":
        sync_redis()
    case "asyncio", "tenure":
        asyncio.run(asyncio_tenure())
    case "asyncio", "redis":
        asyncio.run(asyncio_redis())
    case "command", "tenure":
        command(os.environ["TENURE_BIN"], "run", *([f"--slots={SLOTS}"] if SLOTS else []))
    case "command", "etcd":
        command("etcdctl", "lock")
