"""A faulty application. Each fault uses up one limit, and returns when the cluster refuses more."""

import asyncio
import itertools
from collections.abc import Callable
from typing import Any

import aiohttp
from rig import Tenure

from .fake.table import Json

APP = "faulty"
DAY_MS = 86_400_000
#: The calls that a session sends before it awaits a response.
BATCH = 1_000


class Session:
    """A session that answers pings. The member may close it only if it is short."""

    def __init__(self, socket: aiohttp.ClientWebSocketResponse) -> None:
        self._socket = socket
        self.is_short = "tenure-short-session" in socket._response.headers
        self._ids = itertools.count()
        self._awaited: dict[int, asyncio.Future[Any]] = {}
        #: The last error of a call whose reply was not awaited.
        self.error: Json | None = None

    async def read(self) -> None:
        async for message in self._socket:
            frame = message.json()
            if future := self._awaited.pop(frame.get("id"), None):
                future.set_result(frame["reply"])
            elif "error" in frame.get("reply", {}):
                self.error = frame["reply"]["error"]
        if not self.is_short:
            raise EOFError("the member has closed a session of the faulty application")

    async def send(self, call: Json) -> None:
        await self._socket.send_json({"id": next(self._ids), "call": call})

    async def ask(self, call: Json) -> Any:
        number = next(self._ids)
        reply = self._awaited[number] = asyncio.Future()
        await self._socket.send_json({"id": number, "call": call})
        return await asyncio.shield(reply)


class Neighbour:
    def __init__(
        self, tenure: Tenure, http: aiohttp.ClientSession, spawn: Callable[[Any], object]
    ) -> None:
        self._http = http
        self._spawn = spawn
        self._urls = itertools.cycle(member.url for member in tenure.members)
        self._numbers = itertools.count(1)

    async def sessions(self) -> None:
        """Also takes each connection that becomes free later."""

        async def fill() -> None:
            try:
                while not (await self._open()).is_short:
                    pass
            except aiohttp.WSServerHandshakeError as error:
                if error.status != 503:
                    raise

        async def refill() -> None:
            while True:
                await asyncio.sleep(0.1)
                await fill()

        await fill()
        self._spawn(refill())

    async def waits(self) -> None:
        name = await self._held_name()
        await self._leak(10_000, {"wait": {"name": name}})

    async def acquires(self) -> None:
        name = await self._held_name()
        await self._leak(10_000, {"acquire": {"name": name, "holder": "waiter"}})

    async def watches(self) -> None:
        await self._leak(1_000, {"watch": {"name": APP}})

    async def cooldowns(self) -> None:
        session = await self._open()
        while grants := await self._claim(session, BATCH):
            releases = [{"release": grant | {"cooldown_ms": 30 * DAY_MS}} for grant in grants]
            assert all("released" in it for it in (await session.ask({"bulk": releases}))["bulk"])

    async def jobs(self) -> None:
        session = await self._open()
        attempt = {"occurrence": "1", "started_at_ms": 1, "deadline_ms": 60_000}
        while True:
            grants = await self._claim(session, BATCH)
            replies = await asyncio.gather(*(session.ask({"report": g | attempt}) for g in grants))
            if any("error" in reply and reply["error"]["code"] == "full" for reply in replies):
                return

    async def _open(self) -> Session:
        session = Session(await self._http.ws_connect(f"{next(self._urls)}/v1/session"))
        self._spawn(session.read())
        return session

    async def _claim(self, session: Session, count: int) -> list[Json]:
        """Claims new names, as far as the namespace has room."""
        claim = {
            "holder": "h",
            "instance": "7",
            "seq": "1",
            "ttl_ms": DAY_MS,
            "deadline_ms": 60_000,
        }
        steps = [{"claim": claim | {"name": f"{APP}/{next(self._numbers)}"}} for _ in range(count)]
        results = (await session.ask({"bulk": steps}))["bulk"]
        assert {it["error"]["code"] for it in results if "error" in it} <= {"full"}
        grants = (it["granted"] for it in results if "granted" in it)
        return [{"name": it["name"], "token": it["token"], "instance": "7"} for it in grants]

    async def _held_name(self) -> str:
        [grant] = await self._claim(await self._open(), 1)
        return str(grant["name"])

    async def _leak(self, session_limit: int, call: Json) -> None:
        while True:
            session = await self._open()
            for _ in range(session_limit // BATCH):
                for _ in range(BATCH):
                    await session.send(call)
                await session.ask({"get": {"name": APP}})
                if session.error:
                    assert session.error["code"] == "overloaded", session.error
                    return
