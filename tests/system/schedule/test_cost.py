"""Measures what schedulers cost three members with TLS.

With `--measure`, this takes ten minutes, and needs an optimized binary and a quiet machine.
Without it, a small run only shows that the measurement works. The schedulers are simulated: each
has a job of its own, and either a session, as in Rust and Python, or a new connection for each
poll, as in Go and Node.
"""

import asyncio
import asyncio.sslproto
import contextlib
import json
import resource
import ssl
import statistics
import time
from collections import Counter, defaultdict
from http.client import HTTPConnection
from typing import Any, NamedTuple
from urllib.parse import urlencode

import psutil
import pytest
from rig import WAIT_SECONDS_MAX, Member, eventually
from rig.managed import Managed
from websockets.asyncio.client import ClientConnection, connect
from websockets.frames import Frame, Opcode
from websockets.protocol import State

from ..soak.calls import Session, Unavailable
from .judge import Json

pytestmark = pytest.mark.slow

PING_SECONDS = 20
#: A session may have 64 reads in flight.
READS_A_SESSION = 50
#: For how long after the start of a burst the extends are timed.
BURST_SECONDS = 3


class Size(NamedTuple):
    schedulers: int
    #: For how long the sleeping schedulers are measured.
    seconds: int
    bursts: int


FULL = Size(schedulers=10_000, seconds=160, bursts=9)
SMALL = Size(schedulers=100, seconds=16, bursts=1)


@pytest.fixture
def size(pytestconfig: pytest.Config, monkeypatch: pytest.MonkeyPatch) -> Size:
    _, files_max = resource.getrlimit(resource.RLIMIT_NOFILE)
    resource.setrlimit(resource.RLIMIT_NOFILE, (files_max, files_max))
    # By default, asyncio has a buffer of 256 KiB for each TLS connection.
    monkeypatch.setattr(asyncio.sslproto.SSLProtocol, "max_size", 16_384)
    return FULL if pytestconfig.getoption("measure") else SMALL


class Socket(ClientConnection):
    """Pings only after a silence, as the clients do."""

    _timer: asyncio.TimerHandle | None = None

    def data_received(self, data: bytes) -> None:
        if self._timer:
            self._timer.cancel()
        self._timer = self.loop.call_later(PING_SECONDS, self._send_ping)
        super().data_received(data)

    def _send_ping(self) -> None:
        if self.state is State.OPEN:
            self.protocol.send_ping(b"")
            self.send_data()


class Http:
    """Opens a connection for each call, and resumes the TLS session, as Go and Node do."""

    def __init__(self, member: Member) -> None:
        self._member = member
        self._ticket: ssl.SSLSession | None = None

    async def call(self, name: str, fields: Json) -> Any:
        query = urlencode(fields | {"repeat": "true"})
        register = ("POST", "/v1/jobs/register", json.dumps(fields))
        request = ("GET", f"/v1/jobs/plan?{query}", None) if name == "plan" else register
        return await asyncio.to_thread(self._send, *request)

    def _send(self, method: str, path: str, body: str | None) -> Any:
        member = self._member
        assert member.tls
        headers = {"authorization": f"Bearer {member.token}", "content-type": "application/json"}
        with contextlib.closing(HTTPConnection(member.address, timeout=WAIT_SECONDS_MAX)) as http:
            http.connect()
            tls = member.tls.wrap_socket(http.sock, server_hostname=http.host, session=self._ticket)
            http.sock = tls
            assert tls.session_reused or not self._ticket
            http.request(method, path, body, headers)
            response = http.getresponse()
            text = response.read()
            self._ticket = tls.session
        assert response.status < 300, text
        return json.loads(text or "null")


def dial(member: Member) -> connect:
    return connect(
        f"wss://{member.address}/v1/session",
        ssl=member.tls,
        additional_headers={"authorization": f"Bearer {member.token}"},
        open_timeout=WAIT_SECONDS_MAX,
        ping_interval=None,
        create_connection=Socket,
        proxy=None,
    )


async def ask(session: Session | Http, name: str, fields: Json) -> Any:
    """Repeats a call that a busy member refuses, as the clients do."""
    async with asyncio.timeout(WAIT_SECONDS_MAX):
        while True:
            with contextlib.suppress(Unavailable):
                return await session.call(name, fields)
            await asyncio.sleep(0.1)


def now_ms() -> int:
    return time.time_ns() // 1_000_000


def weekday_job(number: int, zone: str = "UTC") -> Json:
    """A job with one of 1,200 schedules. In UTC, none is due within an hour."""
    hour = (time.gmtime().tm_hour + 2 + number // 60 % 20) % 24
    cron = f"{number % 60} {hour} * * mon-fri"
    return {"name": f"job-{number}", "cron": cron, "zone": zone, "now_ms": now_ms()}


def first_plan(job: Json) -> Json:
    return job | {"started_ms": job["now_ms"], "repeat": True, "attempts": 4}


class Sleepers:
    def __init__(self, cluster: Managed, transport: str) -> None:
        self._transport = transport
        self._members = cluster.members
        for member in self._members:
            # As Go and Node do. The system's OpenSSL may prefer a slower curve.
            assert member.tls
            member.tls.set_ecdh_curve("X25519")
        self._starting = asyncio.Semaphore(32)
        self._started = 0
        self._polls = 0

    async def measure(self, size: Size) -> float:
        """The share of one core that the schedulers add to all members together."""
        idle = await self._cores(size.seconds / 8)
        async with asyncio.TaskGroup() as group:
            tasks = [group.create_task(self._schedule(it)) for it in range(size.schedulers)]
            await eventually(lambda: self._started == size.schedulers, seconds=900)
            # The members' pacing of the polls needs time to settle.
            await asyncio.sleep(size.seconds / 8)
            self._polls = 0
            busy = await self._cores(size.seconds)
            for task in tasks:
                task.cancel()
        assert self._polls
        print(
            f"\n{size.schedulers} schedulers poll {self._polls / size.seconds:.0f} times a second"
        )
        print(f"the members use {busy:.1%} of a core with them, and {idle:.1%} without them")
        return busy - idle

    async def _cores(self, seconds: float) -> float:
        def used() -> float:
            return sum(sum(psutil.Process(it.pid).cpu_times()[:2]) for it in self._members)

        before = used()
        await asyncio.sleep(seconds)
        return (used() - before) / seconds

    async def _schedule(self, number: int) -> None:
        with contextlib.ExitStack() as stack:
            async with self._starting:
                member = self._members[number % 3]
                session: Session | Http = Http(member)
                if self._transport == "session":
                    session = Session(await dial(member))
                    stack.callback(session.abort)
                job = weekday_job(number)
                plan = await ask(session, "plan", first_plan(job))
                await ask(session, "register_job", job)
            self._started += 1
            while not plan.get("due"):
                await asyncio.sleep(plan["wait_ms"] / 1_000)
                progress = {"now_ms": now_ms(), "after_ms": plan["after_ms"]}
                plan = await ask(session, "plan", first_plan(job) | progress)
                self._polls += 1
        raise AssertionError(f"{job} does not sleep: {plan}")


def frame(number: int, call: Json) -> bytes:
    text = json.dumps({"id": number, "call": call})
    return Frame(Opcode.TEXT, text.encode()).serialize(mask=True)


async def burst(
    holder: Session, sockets: list[ClientConnection], calls: list[Json], replies: Counter[str]
) -> float:
    """Sends the calls at once, and counts their replies. Returns the longest extend, in ms."""
    grant = await ask(
        holder, "claim", {"name": f"held-{now_ms()}", "holder": "a", "ttl_ms": 600_000}
    )
    frames = [frame(number, call) for number, call in enumerate(calls, 1)]
    for number, socket in enumerate(sockets):
        # Parsing the replies would delay the extends in this process.
        socket.transport.pause_reading()
        socket.transport.write(b"".join(frames[number :: len(sockets)]))
    longest = 0.0
    end = time.monotonic() + BURST_SECONDS
    while (start := time.monotonic()) < end:
        await ask(holder, "extend", {"name": grant["name"], "token": grant["token"]})
        longest = max(longest, time.monotonic() - start)
        await asyncio.sleep(0.002)
    async with asyncio.timeout(WAIT_SECONDS_MAX):
        for socket in sockets:
            socket.transport.resume_reading()
            for _ in range(READS_A_SESSION):
                reply = json.loads(await socket.recv())["reply"]
                replies[reply["error"]["code"] if "error" in reply else "answered"] += 1
    return longest * 1_000


async def measure_bursts(leader: Member, size: Size) -> dict[str, float]:
    """For each kind of read, the median of the bursts' longest extends. The kinds take turns."""
    delays: dict[str, list[float]] = defaultdict(list)
    replies: dict[str, Counter[str]] = defaultdict(Counter)
    async with contextlib.AsyncExitStack() as stack:
        holder = Session(await stack.enter_async_context(dial(leader)))
        count = size.schedulers // READS_A_SESSION
        sockets = [await stack.enter_async_context(dial(leader)) for _ in range(count)]
        for turn in range(size.bursts):
            # With another zone, the member has none of the schedules in its cache.
            jobs = [weekday_job(it, f"Etc/GMT+{turn + 1}") for it in range(size.schedulers)]
            gets = [{"get": {"name": job["name"]}} for job in jobs]
            plans = [{"plan": first_plan(job)} for job in jobs]
            for kind, calls in {"get": gets, "first plan": plans, "later plan": plans}.items():
                delays[kind].append(await burst(holder, sockets, calls, replies[kind]))
    print(f"\nthe longest extend during {size.schedulers} reads at the leader")
    for kind, times in delays.items():
        spread = f"{min(times):.0f} to {max(times):.0f}"
        print(f"{kind}: median {statistics.median(times):.0f} ms ({spread}); {dict(replies[kind])}")
    for codes in replies.values():
        assert codes.keys() - {"overloaded"} == {"answered"}
    return {kind: statistics.median(times) for kind, times in delays.items()}


@pytest.mark.parametrize("transport", ["session", "http"])
def test_sleeping_schedulers_are_cheap(
    stack: contextlib.ExitStack, size: Size, transport: str
) -> None:
    cores = asyncio.run(Sleepers(Managed(stack), transport).measure(size))
    if size is FULL:
        assert cores <= 0.05


def test_plans_delay_extends_as_plain_reads_do(stack: contextlib.ExitStack, size: Size) -> None:
    medians = asyncio.run(measure_bursts(Managed(stack).leader(), size))
    if size is FULL:
        assert max(medians["first plan"], medians["later plan"]) <= medians["get"]
