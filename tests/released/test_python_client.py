"""A program written against the Python client of the first release: every function with its arguments."""

import asyncio
import contextlib
import unittest

import tenure
from rig import (
    new_folder,
)

from .member import start_member


class PythonClient(unittest.IsolatedAsyncioTestCase):
    def setUp(self) -> None:
        stack = contextlib.ExitStack()
        self.addCleanup(stack.close)
        folder = new_folder(stack, in_memory=True)
        self.listen = start_member(stack, folder, ["--dev", "--data", "data"]).address

    async def test_holds_keeps_and_hands_on(self) -> None:
        async with tenure.connect(self.listen, tls=None, token=None) as session:
            guard = await session.hold(
                "db/primary", holder="mysql/0", ttl=15, value="here", namespace="default", timeout=5
            )
            async with guard:
                self.assertTrue(guard.is_held())
                self.assertGreater(guard.remaining(), 0)
                self.assertGreater(guard.safe_until, 0)
                self.assertEqual((guard.token, guard.ttl, guard.ending), (1, 15, None))
                self.assertEqual(
                    (await session.get("db/primary", namespace="default"))["held"]["value"], "here"
                )
                self.assertEqual(
                    len(await session.list(namespace="default", prefix="db/", holder="mysql/0")), 1
                )
                self.assertEqual(
                    await session.count(namespace="default", prefix="db/", holder="mysql/0"), 1
                )
                self.assertEqual(
                    (await session.check("db/primary", guard.token, namespace="default"))["holder"],
                    "mysql/0",
                )
                with self.assertRaises(tenure.Refused) as refused:
                    await session.claim("db/primary", holder="mysql/1", ttl=15)
                self.assertEqual(refused.exception.code, "held")
                await guard.transfer("mysql/1", force=True)
                self.assertFalse(guard.is_held())
        self.assertTrue(issubclass(tenure.BadCall, tenure.Refused))
        self.assertTrue(issubclass(tenure.Unavailable, tenure.TenureError))
        self.assertTrue(issubclass(tenure.Unknown, tenure.TenureError))

    async def test_hears_of_a_loss_and_watches(self) -> None:
        async with tenure.connect(self.listen) as session, tenure.connect(self.listen) as operator:
            watcher: tenure.Watcher = await session.watch(
                name="a", prefix=None, after=None, namespace="default"
            )
            guard = await session.claim(
                "a", holder="h", ttl=15, value=None, namespace="default", within=5
            )
            event: tenure.Event = await asyncio.wait_for(anext(watcher), 15)
            self.assertEqual((event.namespace, event.name, event.what), ("default", "a", "granted"))
            self.assertEqual(event.detail["holder"], "h")
            watcher.close()
            await operator.revoke(
                "a", guard.token, why="maintenance", now=True, namespace="default"
            )
            lost: tenure.Lost = await asyncio.wait_for(guard.lost(), 15)
            self.assertEqual((lost.token, lost.reason), (guard.token, "maintenance"))
            await session.wait("a", after=None, namespace="default", timeout=5)
            self.assertEqual(len(await session.history("a", namespace="default", limit=10)), 1)
