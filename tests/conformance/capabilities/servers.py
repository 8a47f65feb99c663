"""The real servers that all tests share, and the relay through which a test changes its endpoint.

home      no authentication; most tests use it
foreign   another cluster
secured   TLS and tokens
"""

import asyncio
import contextlib
import os
import socket
import ssl
from dataclasses import dataclass
from pathlib import Path
from typing import Any
from urllib.parse import quote

import aiohttp
from fake.table import Json
from order import eventually, running

from client import success

#: The servers and commands must not read the settings of the user's own cluster.
ENVIRONMENT = {k: v for k, v in os.environ.items() if not k.startswith("TENURE_")}


async def tenure(*arguments: str | Path) -> None:
    """Runs a command that must succeed."""
    pipe = asyncio.subprocess.PIPE
    process = await asyncio.create_subprocess_exec(
        os.environ["TENURE_BIN"], *arguments, stdout=pipe, stderr=pipe, env=ENVIRONMENT
    )
    _, said = await process.communicate()
    assert process.returncode == 0, said


class Server:
    """A cluster of one member, and the test's own access to it as an operator."""

    #: Set by `start`.
    port: int
    cluster: str

    def __init__(self, folder: Path, http: aiohttp.ClientSession, scheme: str = "http") -> None:
        self.folder, self._http, self._scheme = folder, http, scheme

    @property
    def endpoint(self) -> str:
        return f"{self._scheme}://127.0.0.1:{self.port}".removeprefix("http://")

    def sibling(self, name: str) -> "Server":
        """Another server, not yet started, for a test that must stop its server."""
        return Server(self.folder.with_name(name), self._http)

    async def start(self, stack: contextlib.AsyncExitStack, *flags: str) -> None:
        log, ready = self.folder.with_suffix(".log"), "listening on "
        command = [os.environ["TENURE_BIN"], "serve", "--listen=127.0.0.1:0", *flags]
        command.append("--allow-volatile-data")
        output = stack.enter_context(log.open("w"))
        process = await stack.enter_async_context(
            running(*command, stdout=output, stderr=output, env=ENVIRONMENT)
        )

        async def address() -> list[str]:
            assert process.returncode is None, f"the server did not start: {log.read_text()}"
            return log.read_text().partition(ready)[2].split()

        self.port = int((await eventually(address))[0].rpartition(":")[2].rstrip(",;"))
        await self.ask("leases/default/ready")
        self.cluster = (await self.ask("hello"))["cluster"]

    async def ask(self, path: str, **body: Any) -> Json:
        """Repeats a request until it is neither unavailable nor unknown. It must succeed."""

        async def attempt() -> Any:
            url = f"{self._scheme}://127.0.0.1:{self.port}/v1/{path}"
            async with self._http.request("POST" if body else "GET", url, json=body or None) as got:
                return await got.json() if got.status < 500 else None

        return success(await eventually(attempt))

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

        await eventually(is_reached)

    async def await_age(self, name: str, age_ms: int) -> None:
        """Waits until the lease's grant is this old. The lease must stay held."""
        while (held := await self.held(name)) and held["held_for_ms"] < age_ms:
            await asyncio.sleep((age_ms - held["held_for_ms"]) / 1_000)
        assert held, f"{name} is no longer held"

    async def token(self, *arguments: str | Path) -> None:
        """Runs `tenure token` as the operator. Only the server `secured` has one."""
        ca, token = self.folder / "ca/client.crt", self.folder / "operator/admin.token"
        await tenure(
            *("token", *arguments, "--endpoints", self.endpoint, "--patience=60s"),
            *("--ca", ca, "--token-file", token),
        )


@dataclass(frozen=True)
class Servers:
    home: Server
    foreign: Server
    secured: Server


async def start_servers(stack: contextlib.AsyncExitStack, folder: Path) -> Servers:
    # The server closes idle connections, and a request on a closed one would fail the test.
    plain = aiohttp.ClientSession(connector=aiohttp.TCPConnector(force_close=True))
    await stack.enter_async_context(plain)
    home, foreign = Server(folder / "home", plain), Server(folder / "foreign", plain)
    for server in (home, foreign):
        await server.start(stack, "--dev", f"--data={server.folder}")

    made = folder / "secured"
    await tenure("init", made, "--listen=127.0.0.1:0", "--host=127.0.0.1")
    tls = ssl.create_default_context(cafile=made / "ca/client.crt")
    tls.verify_flags &= ~ssl.VERIFY_X509_STRICT
    token = (made / "operator/admin.token").read_text().strip()
    operator = aiohttp.ClientSession(
        connector=aiohttp.TCPConnector(ssl=tls, force_close=True),
        headers={"Authorization": f"Bearer {token}"},
    )
    secured = Server(made, await stack.enter_async_context(operator), "https")
    await secured.start(stack, f"--config={made}/tenure.toml")
    return Servers(home, foreign, secured)


class Relay:
    """An endpoint that forwards TCP to a server. Until the first `route`, it refuses connections."""

    def __init__(self) -> None:
        self._socket = socket.socket()
        self._socket.bind(("127.0.0.1", 0))
        self.address = f"127.0.0.1:{self._socket.getsockname()[1]}"
        #: How often the current server has named its cluster to a client, in plain text.
        self.greetings = 0
        #: The first bytes that a client has sent on each connection.
        self.openings: list[bytes] = []
        self._delay: asyncio.Future[None] | None = None
        self._target: Server | None = None
        self._listener: asyncio.Server | None = None
        self._connections: set[asyncio.Task[None]] = set()

    async def route(self, target: Server | None) -> None:
        """Cuts all connections, and sends new ones to `target`. With None, it closes them."""
        self._target, self.greetings = target, 0
        await self._cut()
        if self._listener is None:
            self._listener = await asyncio.start_server(self._accept, sock=self._socket)

    def delay_next(self) -> asyncio.Future[None]:
        """Delays the next message by 0.3 s. The future resolves when that delay begins."""
        self._delay = asyncio.Future()
        return self._delay

    async def close(self) -> None:
        (self._listener or self._socket).close()
        await self._cut()

    async def _cut(self) -> None:
        for connection in self._connections:
            connection.cancel()
        await asyncio.gather(*self._connections, return_exceptions=True)

    def _accept(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        if self._target is None:
            writer.close()
            return
        connection = asyncio.create_task(self._forward(self._target, reader, writer))
        self._connections.add(connection)
        connection.add_done_callback(self._connections.discard)
        connection.add_done_callback(lambda _: writer.close())

    async def _forward(
        self, target: Server, reader: asyncio.StreamReader, writer: asyncio.StreamWriter
    ) -> None:
        responses, requests = await asyncio.open_connection("127.0.0.1", target.port)

        async def copy(source: asyncio.StreamReader, sink: asyncio.StreamWriter) -> None:
            with contextlib.closing(sink), contextlib.suppress(ConnectionError):
                is_opening = source is reader
                while data := await source.read(65_536):
                    if is_opening:
                        self.openings.append(data)
                        is_opening = False
                    if self._delay and not self._delay.done():
                        self._delay.set_result(None)
                        await asyncio.sleep(0.3)
                    self.greetings += target.cluster.encode() in data
                    sink.write(data)

        with contextlib.closing(requests):
            await asyncio.gather(copy(reader, requests), copy(responses, writer))
