"""Real servers, and a test's own access to them under asyncio."""

import asyncio
import contextlib
import ssl
from collections.abc import AsyncIterator
from pathlib import Path
from typing import Any
from urllib.parse import quote

import aiohttp
from rig import Tenure, eventually, run_tenure

from .client import LONG_TTL_MS, success
from .fake.table import DONE, Json

#: Faster polls of many tests would starve a debug build.
POLL_SECONDS = 0.1
#: Far below the five minutes for which a member keeps an authenticated connection.
KEEP_ALIVE_SECONDS = 60


class Api:
    """Calls to one URL of `tenure`, as its operator. Unlike the rig's, they can be cancelled."""

    def __init__(self, url: str, tenure: Tenure | None = None) -> None:
        self._url = url
        #: The value for TENURE_ENDPOINTS.
        self.endpoint = url.removeprefix("http://")
        self._tls = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
        self._headers = {}
        #: Without a pool, each request has a new connection.
        self._pool: aiohttp.TCPConnector | None = None
        if tenure and tenure.is_secure:
            self._tls.load_verify_locations(tenure.ca)
            self._headers["Authorization"] = f"Bearer {tenure.token_file.read_text().strip()}"

    async def keep_connections(self) -> None:
        """Reuses connections until `close`. A handshake for each poll would fill the
        queue of a busy member, which then drops the oldest handshakes, also those of the clients."""
        self._pool = aiohttp.TCPConnector(limit=0, keepalive_timeout=KEEP_ALIVE_SECONDS)

    async def close(self) -> None:
        if self._pool:
            await self._pool.close()

    @contextlib.asynccontextmanager
    async def request(
        self, path: str, body: Json | None = None, headers: dict[str, str] | None = None
    ) -> AsyncIterator[aiohttp.ClientResponse]:
        """A GET, or a POST of `body`."""
        method = "POST" if body else "GET"
        url = f"{self._url}/v1/{path}"
        async with (
            aiohttp.ClientSession(
                headers=self._headers, connector=self._pool, connector_owner=self._pool is None
            ) as http,
            http.request(method, url, json=body, headers=headers, ssl=self._tls) as response,
        ):
            yield response

    async def ask(self, path: str, **body: Any) -> Json:
        """Repeats a request until it is neither unavailable nor unknown. It must succeed."""

        async def attempt() -> Any:
            async with self.request(path, body or None) as response:
                if response.status == 204:
                    return DONE
                return await response.json() if response.status < 500 else None

        return success(await eventually(attempt, pause_min=POLL_SECONDS))

    async def occupy(self, name: str, holder: str = "test", **fields: Any) -> Json:
        """Claims a lease, and returns the fields of its release."""
        claim = {"name": name, "holder": holder, "ttl_ms": LONG_TTL_MS, "instance": "1", "seq": "1"}
        grant = await self.ask("claim", **claim, **fields, manual=True)
        return {"name": name, "token": grant["token"]}

    async def revision(self) -> str:
        return str((await self.ask("leases/default/any"))["revision"])

    async def held(self, name: str, namespace: str = "default") -> Json:
        """The lease's current grant. It is empty if the lease is not held."""
        grant: Json = (await self.ask(f"leases/{quote(namespace)}/{name}")).get("held") or {}
        return grant

    async def why_ended(self, name: str, token: str) -> str | None:
        ends = [entry["end"] for entry in (await self.ask(f"history?name={name}"))["ends"]]
        return next((end["why"] for end in ends if end["token"] == token), None)

    async def await_waiters(self, name: str, count: int, namespace: str = "default") -> None:
        async def is_reached() -> bool:
            waiters = (await self.ask(f"queue?namespace={namespace}&name={name}"))["waiters"]
            return sum(bool(waiter["connected"]) for waiter in waiters) == count

        await eventually(is_reached, pause_min=POLL_SECONDS)

    async def await_age(self, name: str, age_ms: int) -> None:
        """Waits until the lease's grant is this old. The lease must stay held."""
        while (held := await self.held(name)) and held["held_for_ms"] < age_ms:
            await asyncio.sleep((age_ms - held["held_for_ms"]) / 1_000)
        assert held, f"{name} is no longer held"


class Server(Api):
    """A cluster of one member."""

    def __init__(self, tenure: Tenure) -> None:
        self.tenure = tenure
        [self.member] = tenure.members
        super().__init__(self.member.url, tenure)
        self.address = self.member.address
        #: In a secure cluster, it has the files of `tenure init`.
        self.folder = tenure.folder / "1"
        self.cluster: str = self.member.ask("/v1/hello")["cluster"]

    async def token(self, *words: str | Path) -> None:
        """Runs `tenure token` as the operator of a secure cluster."""
        access = (f"--ca={self.tenure.ca}", f"--token-file={self.tenure.token_file}")
        options = (f"--endpoints={self.endpoint}", "--patience=60s", *access)
        await asyncio.to_thread(run_tenure, "token", *words, *options)


class Servers:
    """The servers that the tests of the contract share."""

    def __init__(self, stack: contextlib.ExitStack) -> None:
        #: Most tests use this one.
        self.home = Server(Tenure(stack))
        self.foreign = Server(Tenure(stack))
        self.secured = Server(Tenure(stack, secure=True))
