"""The pings of an idle link, against a real server."""

import asyncio
from unittest import mock

from rig import eventually
from server import SessionTest

import tenure
from tenure.connections import link
from tenure.runtime import native


class IdleLink(SessionTest):
    async def test_link_is_pinged_only_after_a_silence(self) -> None:
        silences = []
        ping = link.Link._ping

        async def record(self: link.Link, within: float) -> None:
            if within == link.PING_TIMEOUT_SECONDS:
                silences.append(native.monotonic() - self.socket.read_at)
            await ping(self, within)

        self.enterContext(mock.patch.object(link, "PING_INTERVAL_SECONDS", 0.2))
        self.enterContext(mock.patch.object(link.Link, "_ping", record))
        async with tenure.connect(self.server.address) as session:
            for _ in range(30):
                await session.get(self.name)
                await asyncio.sleep(0.02)
            await eventually(lambda: len(silences) >= 2)
        self.assertGreater(min(silences), 0.15)
