"""A name with several addresses."""

import asyncio
import socket
import unittest
from unittest import mock

from member import Member

import tenure


class Addresses(unittest.IsolatedAsyncioTestCase):
    async def test_silent_address_is_passed(self) -> None:
        frozen = self.enterContext(socket.create_server(("127.0.0.1", 0)))
        live = await self.enterAsyncContext(Member())
        found = [
            (socket.AF_INET, socket.SOCK_STREAM, 0, "", listener.getsockname())
            for listener in (frozen, live.server.sockets[0])
        ]
        self.enterContext(mock.patch("socket.getaddrinfo", return_value=found))
        # On a loaded machine, the default of 2 s can be too short.
        self.enterContext(mock.patch("tenure.connections.failover.CONNECT_SECONDS_MAX", 10.0))
        async with tenure.connect(live.address) as session:
            get = asyncio.create_task(session.get("a"))
            await (await live.asked("get")).reply({"lease": {"revision": "7"}})
            self.assertEqual((await get)["revision"], 7)
