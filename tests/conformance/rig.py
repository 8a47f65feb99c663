"""The registry of tests, and the rig that each test gets: a fake cluster and a client.

A test either waits for an event, or checks that belief has ended by a certain time. A slow machine
fails neither kind. Only the tests of a waiter's return and of a release in an outage assert that a
client is fast, and they judge the shortest of three pauses.
"""

import asyncio
import contextlib
import time
from collections.abc import Awaitable, Callable
from dataclasses import dataclass

from fake.cluster import POLL_SECONDS, Call, Cluster
from fake.member import Member

from client import Client, start_client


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
        await until(lambda: len(self.cluster.calls(verb)) >= number)
        return self.cluster.calls(verb)[number - 1]

    def log(self, text: str) -> None:
        self.transcript.append(f"{time.monotonic() - self._started_at:7.3f} {text[:400]}")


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


TESTS: list[Test] = []


def rule(number: int, *, members: int = 1, needs: str | None = None) -> Callable[[Body], Body]:
    """Registers a test of a rule."""

    def register(body: Body) -> Body:
        TESTS.append(Test(number, body, members, needs))
        return body

    return register


async def until(condition: Callable[[], object]) -> None:
    """Waits for a condition. The time limit of the test ends the wait."""
    while not condition():
        await asyncio.sleep(POLL_SECONDS)


async def sleep_after(call: Call, milliseconds: int) -> None:
    """Sleeps until the client's clock has certainly passed `sent_at + milliseconds`."""
    # The 1 % allows for the different rates of the two clocks.
    await asyncio.sleep(call.arrived_at + milliseconds * 1.01 / 1000 - time.monotonic())
