"""A forked child holds nothing, and does nothing to its parent's connection."""
# promise:one-believer

import asyncio
import concurrent.futures
import json
import os
import subprocess
import sys

from forked import forked
from server import HERE, FreshServerTest, session

import tenure


class Forks(FreshServerTest):
    async def test_child_holds_nothing(self) -> None:
        async with session(self.server) as one, await one.hold("a", holder="h") as guard:

            def work() -> list[object]:
                lost = asyncio.run(guard.lost())
                asyncio.run(guard.release())
                return [guard.is_held(), guard.remaining(), lost.why]

            self.assertEqual(forked(work), [False, 0.0, "forked"])
            self.assertTrue(guard.is_held())
            self.assertEqual((await one.get("a"))["held"]["token"], guard.token)

    async def test_child_does_not_wait_for_a_lock_of_another_thread(self) -> None:
        async with session(self.server) as one, await one.hold("a", holder="h") as guard:
            with concurrent.futures.ThreadPoolExecutor(1) as other:
                other.submit(one.clock._lock.acquire).result()
                try:
                    self.assertFalse(forked(guard.is_held))
                finally:
                    other.submit(one.clock._lock.release).result()

    async def test_child_of_a_used_session_connects_anew(self) -> None:
        async with session(self.server) as one, one.hold("a") as guard:

            async def call() -> list[object]:
                with self.assertRaises(tenure.Refused):
                    await one.claim("a", holder=guard.holder)
                own = await one.claim("b")
                await one.close()
                return [own.holder.split(":")[1] == str(os.getpid()), guard.is_held()]

            self.assertEqual(forked(lambda: asyncio.run(call())), [True, False])
            await one.check("a", guard.token)
            self.assertNotIn("held", await one.get("b"))

    async def test_unused_session_gets_a_new_instance_in_each_child(
        self,
    ) -> None:
        made = session(self.server)

        # Neither releases anything: the child ends first.
        async def claim() -> list[str]:
            await made.__aenter__()
            try:
                await made.claim("a", holder="same")
            except tenure.Refused as no:
                return [str(made.instance), no.code]
            return [str(made.instance), "granted"]

        def work() -> list[str]:
            return asyncio.new_event_loop().run_until_complete(claim())

        first, second = forked(work), forked(work)
        self.assertEqual([first[1], second[1]], ["granted", "held"])
        self.assertNotEqual(first[0], second[0])

    async def test_child_exit_does_not_affect_the_parent(
        self,
    ) -> None:
        command = [sys.executable, str(HERE / "unwind.py"), self.server.address]
        ran = await asyncio.to_thread(
            subprocess.run,
            command,
            stdout=subprocess.PIPE,
            timeout=60,
            check=True,
        )
        found = json.loads(ran.stdout)
        self.assertEqual(found, {"held": True, "same_connection": True, "is_awake": True})
