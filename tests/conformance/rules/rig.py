"""The registry of tests, and the rig that each test gets: a fake cluster and a client.

A test either waits for an event, or checks that belief has ended by a certain time. A slow machine
fails neither kind. Only the tests of a waiter's return and of a release in an outage assert that a
client is fast, and they judge the shortest of three pauses.
"""

import asyncio
import contextlib
import time
from collections.abc import AsyncIterator, Awaitable, Callable
from dataclasses import dataclass

from rig import Starting, eventually
from rig.overlap import reporting

from ..client import Client, start_client
from ..fake.cluster import Call, Cluster
from ..fake.member import Member

#: The longest test takes about 16 s.
TIME_LIMIT_SECONDS = 45
#: Tests mostly wait, so many can run at once. Only the start of a driver needs much CPU time.
RUNNING_MAX = 32


class Rig:
    #: Set by `start`.
    client: Client

    def __init__(self, command: list[str], stack: contextlib.AsyncExitStack) -> None:
        #: Every message, for the report of a failure.
        self.transcript: list[str] = []
        self.cluster = Cluster(self.log)
        self.members: list[Member] = []
        self._command, self._stack = command, stack
        self._started_at = time.monotonic()

    async def start(self, members: int) -> None:
        self.members = [Member(index, self.cluster) for index in range(members)]
        for member in self.members:
            await member.start()
            self._stack.push_async_callback(member.stop)
        self.client = await self.new_client()

    async def new_client(self, **variables: str) -> Client:
        """Starts another driver, with these environment variables."""
        endpoints = [member.address for member in self.members]
        return await self._stack.enter_async_context(
            start_client(self._command, endpoints, self.log, **variables)
        )

    async def call(self, verb: str, number: int = 1) -> Call:
        """Waits for the first call of `verb` in this test, or for the second, and so on."""
        await eventually(lambda: len(self.cluster.calls(verb)) >= number)
        return self.cluster.calls(verb)[number - 1]

    def log(self, text: str) -> None:
        self.transcript.append(f"{time.monotonic() - self._started_at:7.3f} {text[:400]}")


@contextlib.asynccontextmanager
async def start_rig(command: list[str], members: int) -> AsyncIterator[Rig]:
    async with contextlib.AsyncExitStack() as stack:
        rig = Rig(command, stack)
        with reporting(lambda: rig.transcript[:60]):
            async with Starting(), asyncio.timeout(TIME_LIMIT_SECONDS):
                await rig.start(members)
            yield rig


Body = Callable[[Rig], Awaitable[None]]


@dataclass(frozen=True)
class Test:
    #: The number of the rule in docs/internals/writing-a-client.md.
    rule: int
    body: Body
    members: int
    #: The optional feature that the client must have, if any.
    needs: str | None

    @property
    def name(self) -> str:
        return self.body.__name__

    async def perform(self, rig: Rig) -> None:
        async with asyncio.timeout(TIME_LIMIT_SECONDS):
            await self.body(rig)


TESTS: list[Test] = []


def rule(number: int, *, members: int = 1, needs: str | None = None) -> Callable[[Body], Body]:
    """Registers a test of a rule."""

    def register(body: Body) -> Body:
        TESTS.append(Test(number, body, members, needs))
        return body

    return register


async def sleep_after(call: Call, milliseconds: int) -> None:
    """Sleeps until the client's clock has certainly passed `sent_at + milliseconds`."""
    # The 1 % allows for the different rates of the two clocks.
    await asyncio.sleep(call.arrived_at + milliseconds * 1.01 / 1000 - time.monotonic())
