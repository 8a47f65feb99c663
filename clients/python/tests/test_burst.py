"""Thousands of callers leave the session the time for its extends."""

import asyncio
import time
import unittest
from unittest import mock

from member import Member
from server import ServerTest, run_program
from test_session import session_with

import tenure
from tenure.leases.turns import STARTS

RARE_WAKES = """
import signal, sys, threading, time, tenure
tenure.sync.shutdown.GRACE_SECONDS = 600
session = tenure.sync.connect()
session.hold(sys.argv[1])
threading.Thread(target=session.hold, args=(sys.argv[1],)).start()
while not session.queue(sys.argv[1]).waiters:
    time.sleep(0.01)
signal.raise_signal(signal.SIGTERM)
"""


class Tasks(unittest.IsolatedAsyncioTestCase):
    async def test_burst_is_spread_over_iterations_and_keeps_its_order(self) -> None:
        names = [str(number) for number in range(3 * STARTS)]
        async with session_with(member := Member()) as session:
            link = await session._channel.links.get()
            with mock.patch.object(link, "send", wraps=link.send) as send:
                holds = asyncio.gather(*map(session.hold, names), return_exceptions=True)
                await asyncio.sleep(0)
            self.assertEqual(send.call_count, STARTS)
            self.assertEqual([(await member.asked("acquire")).body["name"] for _ in names], names)
        await holds

    async def test_blocked_loop_does_not_use_up_the_time_to_connect(self) -> None:
        async with Member() as member:
            # The member shares the loop, so this blocks the client in the middle of its handshake.
            with mock.patch("tenure.connections.link.keep_ticket", lambda _: time.sleep(2.1)):
                async with tenure.connect(member.address) as session:
                    self.assertTrue(session.election("a").health().connected)


class Threads(ServerTest):
    def test_sigterm_ends_a_waiter_that_rarely_wakes(self) -> None:
        result = run_program("-c", RARE_WAKES, self.name, TENURE_ENDPOINTS=self.server.address)
        self.assertEqual(result, (143, ""))
