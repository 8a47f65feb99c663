"""Tests the clients against the table in docs/reference/clients.md, with real servers."""

import asyncio
import contextlib
import time
from collections.abc import Iterator

import pytest
from rig import Starting
from rig.overlap import Loop, overlap

from .capabilities import trial as rows
from .capabilities.names import CONTRACT, LACKING, SOURCES, read_table
from .capabilities.trial import TESTS, TIME_LIMIT_SECONDS, Subject, Unsupported
from .client import start_client
from .drivers import DRIVERS, EMPTY, Driver
from .servers import Servers

TABLE = read_table(CONTRACT.read_text())
#: The tests of these rows start many drivers, most of them with TLS. For JVMs, that is slow.
COSTLY_ROWS = {"connect", "default holder", "rotate credentials", "another cluster", "test kit"}


def applies(test: rows.Test, driver: Driver) -> bool:
    cell = TABLE[test.row][list(SOURCES).index(driver.language.title())]
    return cell != LACKING and test.needs not in driver.lacks and driver.name not in test.except_for


CASES = [
    driver.case(test, marks=None if driver.language == "java" and test.row in COSTLY_ROWS else [])
    for driver in DRIVERS
    for test in TESTS
    if applies(test, driver)
]

#: If all tests started at once, calls would exceed their request timeout on a slow machine.
HEAD_START_SECONDS = 0.5
#: On a busy machine, the head start is this multiple of the server's response time. Otherwise the
#: running tests would pile up, and starve the server.
HEAD_START_RESPONSES = 15


class Bench:
    """The servers, and one shared driver of each client, which its first test starts."""

    def __init__(self, servers: Servers) -> None:
        self.stack = contextlib.AsyncExitStack()
        self._servers = servers
        self._subjects: dict[str, asyncio.Task[Subject]] = {}

    async def perform(self, driver: Driver, test: rows.Test) -> None:
        """Starts the test when the client's previous one has ended, or is probably only waiting."""
        if driver.name not in self._subjects:
            self._subjects[driver.name] = asyncio.create_task(self._start(driver))
        subject = await self._subjects[driver.name]
        async with test.trial(subject, self._servers) as trial:
            async with subject.turn:
                seconds = await self._head_start()
                run = trial.in_background(test.perform(trial))
                await asyncio.wait([run], timeout=seconds)
            await run

    async def _start(self, driver: Driver) -> Subject:
        started = start_client(driver.command, [self._servers.home.endpoint], lambda _: None)
        async with Starting(), asyncio.timeout(TIME_LIMIT_SECONDS):
            client = await self.stack.enter_async_context(started)
        return Subject(driver.name, driver.command, client, driver.lacks)

    async def _head_start(self) -> float:
        # A backlog of drivers that wait for their start would use up the tests' time limits.
        async with Starting():
            asked_at = time.monotonic()
        await self._servers.home.ask("hello")
        return max(HEAD_START_SECONDS, HEAD_START_RESPONSES * (time.monotonic() - asked_at))


@pytest.fixture(scope="module")
def bench(loop: Loop, servers: Servers) -> Iterator[Bench]:
    bench = Bench(servers)
    yield bench
    loop.run(bench.stack.aclose())


@overlap()
@pytest.mark.parametrize(("driver", "test"), CASES)
async def test_row(bench: Bench, driver: Driver, test: rows.Test) -> None:
    await bench.perform(driver, test)


@overlap()
@pytest.mark.parametrize(("driver", "test"), [EMPTY.case(test) for test in TESTS])
async def test_row_rejects_an_empty_driver(bench: Bench, driver: Driver, test: rows.Test) -> None:
    with pytest.raises(Unsupported):
        await bench.perform(driver, test)
