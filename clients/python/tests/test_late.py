"""A claim that a stalled connection delivers after its deadline, against a real server."""
# promise:linearizability

import asyncio

from rig import Relay
from server import SessionTest

import tenure


class LateClaim(SessionTest):
    async def test_link_that_failed_its_ping_still_reports_the_grant(self) -> None:
        relay = Relay()
        self.addAsyncCleanup(relay.close)
        await relay.route(self.server.address)
        async with tenure.connect(relay.address) as session:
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
