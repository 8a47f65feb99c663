"""A claim that a stalled connection delivers after its deadline, against a real server."""

import asyncio
import contextlib

from server import SessionTest

import tenure


class Relay:
    """Forwards TCP connections. `stall` holds back the bytes of those that are open."""

    def __init__(self, target: str) -> None:
        self._host, _, self._port = target.rpartition(":")
        self._flows: list[asyncio.Event] = []

    def stall(self) -> None:
        for flow in self._flows:
            flow.clear()

    def resume(self) -> None:
        for flow in self._flows:
            flow.set()

    async def serve(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        flow = asyncio.Event()
        flow.set()
        self._flows.append(flow)

        async def copy(source: asyncio.StreamReader, sink: asyncio.StreamWriter) -> None:
            with contextlib.closing(sink), contextlib.suppress(OSError):
                while data := await source.read(65_536):
                    await flow.wait()
                    sink.write(data)

        with contextlib.suppress(asyncio.CancelledError):
            upstream = await asyncio.open_connection(self._host, self._port)
            await asyncio.gather(copy(reader, upstream[1]), copy(upstream[0], writer))


class LateClaim(SessionTest):
    async def test_link_that_failed_its_ping_still_reports_the_grant(self) -> None:
        relay = Relay(self.server.listen)
        listener = await asyncio.start_server(relay.serve, "127.0.0.1", 0)
        self.addCleanup(listener.close)
        async with tenure.connect(f"127.0.0.1:{listener.sockets[0].getsockname()[1]}") as session:
            rival = await self.other.hold(self.name, holder="rival", ttl=3_600)
            relay.stall()
            with self.assertRaises(tenure.Unknown):
                await session.claim(self.name, holder="h", ttl=3_600)
            # The search for a lost grant finds nothing.
            await asyncio.wait(session._claimer.keys.cleanups, timeout=60)
            await rival.release()
            events = await self.other.watch(name=self.name)
            relay.resume()
            async with asyncio.timeout(60):
                await anext(events)
                await anext(events)
            latest = (await self.other.history(self.name))[0].end
            self.assertEqual((latest.holder, latest.why), ("h", "released"))
