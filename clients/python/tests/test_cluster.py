"""A session stays with its cluster, and moves only to a cluster that was recovered from it."""

import asyncio
import contextlib
import unittest

from member import Member
from test_session import guarded, session_with

import tenure


class Clusters(unittest.IsolatedAsyncioTestCase):
    async def test_other_cluster_grants_nothing_when_the_first_one_dies(self) -> None:
        home, foreign = Member("a"), Member("b")
        async with session_with(home, foreign) as session:
            hold = asyncio.create_task(session.hold("job", holder="h"))
            await home.asked("acquire")
            with self.assertLogs("tenure", "WARNING") as said:
                await home.stop()
                while not said.output:
                    await asyncio.sleep(0.01)
            for word in (foreign.address, "cluster a", "cluster b"):
                self.assertIn(word, said.output[0])
            # The second try of the same endpoint has been refused too, and is not reported again.
            with self.assertRaises(tenure.Unavailable):
                await session.claim("a", holder="h", within=1)
            self.assertEqual(len(said.output), 1)
            self.assertTrue(foreign.calls.empty())
            self.assertFalse(hold.done())
            hold.cancel()

    async def test_session_moves_permanently_to_a_recovered_cluster(self) -> None:
        home, successor, later = Member("a"), Member("b", ["0", "a"]), Member("a")
        async with session_with(home, successor, later) as session:
            guard = await guarded(session, home)
            await home.stop()
            look = asyncio.create_task(session.get("a"))
            await (await successor.asked("get")).reply({"lease": {"revision": "1"}})
            await look
            self.assertTrue(guard.is_held())
            with self.assertLogs("tenure", "WARNING") as said:
                await successor.stop()
                while not said.output:
                    await asyncio.sleep(0.01)
            self.assertIn(later.address, said.output[0])
            self.assertTrue(later.calls.empty())

    async def test_late_response_from_the_previous_cluster_is_ignored(self) -> None:
        home, successor = Member("a"), Member("b", ["a"])
        async with session_with(home, successor) as session:
            claim = asyncio.create_task(session.claim("a", holder="h"))
            first = await home.asked("claim")
            await first.send_away(after_ms=0)
            again = await successor.asked("claim")
            with contextlib.suppress(Exception):
                await first.grant(token=7)
            await again.grant(token=8)
            self.assertEqual((await claim).token, 8)
