"""The registry of the contract's tests, and the trial that each test gets.

Tests share the servers, and one driver of each client. Each test has its own lease names. A test
starts another driver only if it needs another environment.

No test asserts that a client is fast. To show that a client acts without waiting for an extend or
an expiry, a test uses a ttl far above its own time limit.
"""

import asyncio
import contextlib
from collections.abc import AsyncIterator, Awaitable, Callable, Sequence
from dataclasses import dataclass, field
from typing import Any

from rig import Relay, Starting, Tenure, eventually, time_limit
from rig.overlap import reporting

from ..client import LONG_TTL_MS, Client, Guard, Request, start_client, success
from ..fake.table import Json
from ..servers import Server, Servers

#: The longest test takes about 35 s. A test also waits for the start of other tests' drivers.
TIME_LIMIT_SECONDS = 180


class Unsupported(Exception):
    """A driver has responded with `unsupported`."""


async def until(condition: Callable[[], object], *running: Request) -> None:
    """Waits for a condition, and fails if one of the `running` requests ends first."""

    def probe() -> bool:
        if condition():
            return True
        for request in running:
            assert not request.response.done(), f"the call ended: {request.response.result()}"
        return False

    await eventually(probe, TIME_LIMIT_SECONDS)


def refusal(response: Json) -> str:
    """The code of a response that must be a refusal."""
    assert response.get("error") == "refused", f"expected a refusal: {response}"
    return str(response["code"])


class Caller:
    """One test's use of a driver. Requests that name a lease get the test's lease by default."""

    def __init__(self, client: Client, trial: Trial) -> None:
        self.pid, self._client, self._trial = client.pid, client, trial
        self.logged = client.logged
        self.suspend = client.suspend

    def start(self, op: str, **fields: Any) -> Request:
        if not fields.keys() & {"names", "prefix", "guard", "call"}:
            fields = {"name": self._trial.name, **fields}
        request = self._client.request(op, **fields)
        self._trial.record(request, {"op": op, **fields})
        return request

    async def do(self, op: str, **fields: Any) -> Json:
        """Performs a request that must succeed."""
        return success(await self.start(op, **fields).response)

    def ask(self, op: str = "claim", **fields: Any) -> Request:
        """Starts a request for a lease, with a long ttl by default."""
        return self.start(op, **{"ttl_ms": LONG_TTL_MS, **fields})

    async def take(self, op: str = "claim", **fields: Any) -> Guard:
        return await granted(self.ask(op, **fields))

    async def await_connection(self) -> None:
        """On a busy machine, a JVM's first TLS handshake can outlast the request timeout."""
        await self.take("acquire", name=f"{self._trial.name}/connected", timeout_ms=60_000)

    async def is_held(self, guard: Guard) -> bool:
        return bool((await self.do("held", guard=guard.id))["held"])

    async def health(self, lead: Request) -> tuple[bool, bool]:
        """`healthy` and `leading`."""
        health = await self.do("health", call=lead.id)
        return health["healthy"], health["leading"]


async def granted(request: Request) -> Guard:
    return Guard(request.id, success(await request.response)["token"])


async def started(lead: Request, term: int = 1) -> str:
    """Waits until the work of a `lead` has started for the given time, and returns its token."""

    def tokens() -> list[str]:
        return [event["started"] for event in lead.events if "started" in event]

    await until(lambda: len(tokens()) >= term, lead)
    return tokens()[term - 1]


@dataclass(frozen=True)
class Subject:
    """A client under test."""

    name: str
    command: list[str]
    #: The driver that the tests share. It uses the server `home`.
    driver: Client
    #: As in `Driver`.
    lacks: Sequence[str] = ()
    #: Each test holds this during its head start.
    turn: asyncio.Lock = field(default_factory=asyncio.Lock)


class Trial:
    def __init__(
        self, name: str, subject: Subject, servers: Servers, stack: contextlib.AsyncExitStack
    ) -> None:
        #: The test's lease. The test also owns all names that begin with it.
        self.name = name
        self.home, self.foreign, self.secured = servers.home, servers.foreign, servers.secured
        self.client = Caller(subject.driver, self)
        #: The messages of the drivers that this test has started.
        self.log: list[str] = []
        #: Resolves to the first operation that a driver does not support.
        self.unsupported = asyncio.Future[str]()
        self._subject, self._stack = subject, stack
        self._requests: list[tuple[Request, Json]] = []

    def has(self, *features: str) -> bool:
        """Whether the client has all these operations, or fields of requests."""
        return not any(feature in self._subject.lacks for feature in features)

    async def new_client(self, *endpoints: str, **variables: str) -> Caller:
        """Starts another driver, with these environment variables."""
        driver = start_client(self._subject.command, list(endpoints), self.log.append, **variables)
        async with Starting():
            return Caller(await self._stack.enter_async_context(driver), self)

    async def new_server(self) -> Server:
        """Starts another cluster, for a test that must stop its server."""
        stack = self._stack.enter_context(contextlib.ExitStack())
        return await asyncio.to_thread(lambda: Server(Tenure(stack)))

    def new_relay(self) -> Relay:
        relay = Relay()
        self._stack.push_async_callback(relay.close)
        return relay

    def in_background(self, work: Awaitable[object]) -> asyncio.Future[object]:
        """Runs `work` until the test ends."""
        task = asyncio.ensure_future(work)
        self._stack.callback(task.cancel)
        return task

    async def occupy(self, name: str = "", holder: str = "test", **fields: Any) -> str:
        """Claims a lease at `home` without the client, and returns the token."""
        return str((await self.home.occupy(name or self.name, holder, **fields))["token"])

    async def release(self, token: str, **fields: Any) -> None:
        await self.home.ask("release", **{"name": self.name, "token": token, **fields})

    async def revoke(self, token: str, **fields: Any) -> None:
        await self.home.ask("revoke", name=self.name, token=token, **fields)

    def record(self, request: Request, fields: Json) -> None:
        def check(response: asyncio.Future[Json]) -> None:
            if response.cancelled() or response.exception() or self.unsupported.done():
                return
            if response.result().get("error") == "unsupported":
                self.unsupported.set_result(fields["op"])

        self._requests.append((request, fields))
        request.response.add_done_callback(check)

    def transcript(self) -> list[str]:
        """Each request with its events and its response, for the report of a failure."""
        lines = []
        for request, fields in self._requests[:30]:
            response = request.response
            has_result = response.done() and not response.cancelled() and not response.exception()
            lines.append(f"  → {request.id} {fields}")
            lines += [f"    event {event}" for event in request.events[:12]]
            lines.append(f"    ← {response.result() if has_result else 'no response'}")
        lines += [f"  {line}" for line in self.log if line.startswith("driver logs")][-10:]
        return lines + [f"  shared driver logs {line}" for line in self.client.logged[-10:]]


Body = Callable[[Trial], Awaitable[None]]


@dataclass(frozen=True)
class Test:
    #: The first cell of a row in docs/reference/clients.md.
    row: str
    body: Body
    #: The clients to which the test does not apply.
    except_for: Sequence[str] = ()
    #: An optional feature that the whole test is about, besides that of its row.
    needs: str | None = None

    @property
    def name(self) -> str:
        return self.body.__name__

    @contextlib.asynccontextmanager
    async def trial(self, subject: Subject, servers: Servers) -> AsyncIterator[Trial]:
        async with contextlib.AsyncExitStack() as stack:
            trial = Trial(f"{subject.name}-{TESTS.index(self):03}", subject, servers, stack)
            with reporting(trial.transcript):
                yield trial

    async def perform(self, trial: Trial, seconds: int = TIME_LIMIT_SECONDS) -> None:
        """Runs a test. An `unsupported` ends it, even in a response that the test does not read."""

        async def limited() -> None:
            async with time_limit(seconds):
                await self.body(trial)

        body = asyncio.ensure_future(limited())
        endings: list[asyncio.Future[None] | asyncio.Future[str]] = [body, trial.unsupported]
        await asyncio.wait(endings, return_when=asyncio.FIRST_COMPLETED)
        body.cancel()
        try:
            await body
        finally:
            if trial.unsupported.done():
                raise Unsupported(trial.unsupported.result())


TESTS: list[Test] = []


def row(
    title: str, except_for: Sequence[str] = (), needs: str | None = None
) -> Callable[[Body], Body]:
    """Registers a test of a row."""

    def register(body: Body) -> Body:
        TESTS.append(Test(title, body, except_for, needs))
        return body

    return register
