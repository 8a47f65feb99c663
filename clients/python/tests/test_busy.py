"""A session reconnects although the program has exhausted asyncio's default executor."""

import asyncio
import socket
import threading
from concurrent.futures import ThreadPoolExecutor
from unittest import mock

from server import SessionTest

import tenure


class Busy(SessionTest):
    async def reconnect(self, session: tenure.Session) -> None:
        (await session._channel.links.get()).lose("the test has cut it")
        await session.get(self.name)

    def by_name(self) -> tenure.Session:
        return tenure.connect(self.server.address.replace("127.0.0.1", "localhost"), token=None)

    async def test_reconnect_needs_no_executor(self) -> None:
        loop, finish = asyncio.get_running_loop(), threading.Event()
        named = await self.enterAsyncContext(self.by_name())
        loop.set_default_executor(ThreadPoolExecutor(1))
        self.addCleanup(finish.set)
        loop.run_in_executor(None, finish.wait)
        for kind, session in (("address", self.session), ("name", named)):
            with self.subTest(kind):
                await self.reconnect(session)

    async def test_last_addresses_serve_if_the_resolver_fails_or_hangs(self) -> None:
        session, finish = await self.enterAsyncContext(self.by_name()), threading.Event()
        self.addCleanup(finish.set)
        with mock.patch("socket.getaddrinfo", side_effect=socket.gaierror):
            await self.reconnect(session)
        with mock.patch("socket.getaddrinfo", side_effect=lambda *_, **__: finish.wait()) as hung:
            await self.reconnect(session)
            await self.reconnect(session)
        self.assertLessEqual(hung.call_count, 1)
