"""An endpoint under asyncio that forwards TCP, so that a test can redirect, cut or delay it."""

import asyncio
import contextlib
import math
import socket
import time
from dataclasses import dataclass, field


@dataclass
class Connection:
    """The chunks that the client has sent and received."""

    sent: list[bytes] = field(default_factory=list)
    received: list[bytes] = field(default_factory=list)
    #: Clear while the connection is stalled.
    flows: asyncio.Event = field(default_factory=asyncio.Event)


@dataclass
class Dial:
    """A connection that has reached no member. The times are those of `time.monotonic`."""

    opened_at: float
    closed_at: float = math.inf


class Relay:
    """Until the first `route`, it refuses connections."""

    def __init__(self, host: str = "127.0.0.1", port: int = 0) -> None:
        self._socket = socket.socket()
        if port:  # An earlier test may have left connections in TIME_WAIT there.
            self._socket.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        self._socket.bind((host, port))
        self.address = f"{host}:{self._socket.getsockname()[1]}"
        #: All connections since the latest `route`.
        self.connections: list[Connection] = []
        #: The connections that `swallow` has taken.
        self.swallowed: list[Dial] = []
        self._swallowed_max: float = 0
        self._delay: asyncio.Future[None] | None = None
        self._stall_text: bytes | None = None
        self._target: str | None = None
        self._is_silent = False
        self._listener: asyncio.Server | None = None
        self._tasks: set[asyncio.Task[None]] = set()

    async def route(self, target: str | None) -> None:
        """Cuts all connections, and sends new ones to HOST:PORT. With None, it closes them."""
        self._target = target
        self._is_silent = False
        self.connections = []
        await self._cut()
        if self._listener is None:
            self._listener = await asyncio.start_server(self._accept, sock=self._socket)

    def redirect(self, target: str) -> None:
        """Like a later `route`, but the open connections stay."""
        self._target = target

    def swallow(self, count: float = math.inf) -> None:
        """Never answers the next `count` connections, as if a balancer chose a dead member."""
        self._swallowed_max = len(self.swallowed) + count

    def delay_next(self) -> asyncio.Future[None]:
        """Delays the next message by 0.3 s. The future resolves when that delay begins."""
        self._delay = asyncio.Future()
        return self._delay

    def stall(self) -> None:
        """Holds back the bytes of the open connections until `resume`. New connections work."""
        for connection in self.connections:
            connection.flows.clear()

    def stall_at(self, text: bytes) -> None:
        """Like `stall`, but only for the first connection to carry `text`, from that chunk on."""
        self._stall_text = text

    def silence(self) -> None:
        """Like `stall`, but also for new connections, until `resume` or `route`."""
        self._is_silent = True
        self.stall()

    def resume(self) -> None:
        self._is_silent = False
        for connection in self.connections:
            connection.flows.set()

    async def close(self) -> None:
        (self._listener or self._socket).close()
        await self._cut()

    async def _cut(self) -> None:
        for task in self._tasks:
            task.cancel()
        await asyncio.gather(*self._tasks, return_exceptions=True)

    def _accept(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        if self._target is None:
            writer.close()
            return
        if len(self.swallowed) < self._swallowed_max:
            self.swallowed.append(Dial(time.monotonic()))
            task = asyncio.create_task(self._discard(self.swallowed[-1], reader))
        else:
            task = asyncio.create_task(self._forward(self._target, reader, writer))
        self._tasks.add(task)
        task.add_done_callback(self._tasks.discard)
        task.add_done_callback(lambda _: writer.close())

    async def _discard(self, dial: Dial, reader: asyncio.StreamReader) -> None:
        with contextlib.suppress(OSError):
            await reader.read()
        dial.closed_at = time.monotonic()

    async def _forward(
        self, target: str, reader: asyncio.StreamReader, writer: asyncio.StreamWriter
    ) -> None:
        connection = Connection()
        if not self._is_silent:
            connection.flows.set()
        self.connections.append(connection)

        async def copy(
            source: asyncio.StreamReader, sink: asyncio.StreamWriter, chunks: list[bytes]
        ) -> None:
            with contextlib.closing(sink), contextlib.suppress(OSError):
                while data := await source.read(65_536):
                    chunks.append(data)
                    if self._delay and not self._delay.done():
                        self._delay.set_result(None)
                        await asyncio.sleep(0.3)
                    if self._stall_text and self._stall_text in data:
                        self._stall_text = None
                        connection.flows.clear()
                    await connection.flows.wait()
                    sink.write(data)

        responses, requests = await asyncio.open_connection(*target.split(":"))
        with contextlib.closing(requests):
            await asyncio.gather(
                copy(reader, requests, connection.sent),
                copy(responses, writer, connection.received),
            )
