"""A test that has its own drivers, and often its own cluster."""

import asyncio
import contextlib
import os
import signal
from collections.abc import AsyncIterator, Iterator
from typing import Any

from rig import Relay, Starting, Tenure, new_folder, time_limit
from rig.overlap import reporting

from .client import Client, start_client
from .drivers import Driver

TIME_LIMIT_SECONDS = 300
REPORTED_LINES = 60


class Case:
    """Everything that a case starts ends with it."""

    def __init__(self, driver: Driver, stack: contextlib.AsyncExitStack) -> None:
        self._driver = driver
        self.stack = stack
        self.folder = new_folder(stack.enter_context(contextlib.ExitStack()))
        #: Each driver gets these environment variables.
        self.variables: dict[str, str] = {}
        #: The messages of the drivers.
        self.log: list[str] = []

    async def new_client(self, *endpoints: str, **variables: str) -> Client:
        variables = self.variables | variables
        started = start_client(
            self._driver.command, list(endpoints), self.log.append, self._driver.cores, **variables
        )
        async with Starting():
            return await self.stack.enter_async_context(started)

    async def new_cluster(self, size: int = 1, **options: Any) -> Tenure:
        stack = self.stack.enter_context(contextlib.ExitStack())
        async with Starting():
            return await asyncio.to_thread(Tenure, stack, size, **options)

    def new_relay(self, host: str = "127.0.0.1", port: int = 0) -> Relay:
        relay = Relay(host, port)
        self.stack.push_async_callback(relay.close)
        return relay


@contextlib.asynccontextmanager
async def start_case(driver: Driver, seconds: float = TIME_LIMIT_SECONDS) -> AsyncIterator[Case]:
    async with contextlib.AsyncExitStack() as stack:
        case = Case(driver, stack)
        with reporting(lambda: case.log[-REPORTED_LINES:]):
            async with time_limit(seconds):
                yield case


@contextlib.contextmanager
def paused(*pids: int) -> Iterator[None]:
    for pid in pids:
        os.kill(pid, signal.SIGSTOP)
    try:
        yield
    finally:
        for pid in pids:
            os.kill(pid, signal.SIGCONT)
