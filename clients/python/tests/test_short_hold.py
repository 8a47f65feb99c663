"""A short hold starts few tasks and timers, and the shortcuts for that keep the rules."""

import asyncio
import contextvars
import functools
import json
import unittest
from unittest import mock

from member import Member
from server import SessionTest
from test_session import session_with

from tenure.runtime import timers


class Cost(SessionTest):
    async def test_short_hold_starts_one_task_and_no_timer(self) -> None:
        await self.grants_directly()
        loop = asyncio.get_running_loop()
        # No timer fires, however slow the machine is.
        with mock.patch.object(loop, "call_at") as call_at:
            # The first hold starts the timers that later ones share.
            await (await self.session.hold(self.name, ttl=300)).release()
            call_at.reset_mock()
            with mock.patch.object(loop, "create_task", wraps=loop.create_task) as create_task:
                async with self.session.hold(self.name, ttl=30):
                    pass
        self.assertEqual((create_task.call_count, call_at.call_count), (1, 0))


class Shortcuts(unittest.IsolatedAsyncioTestCase):
    async def test_shared_timer_calls_each_callback_in_its_context(self) -> None:
        timer, number = timers.SharedTimer(), contextvars.ContextVar[int]("number")
        seen: asyncio.Queue[int] = asyncio.Queue()
        for count in (2 * timers.SHARED_MAX + 1, 1):
            for value in range(count):
                number.set(value)
                timer.call_within(3_600, lambda: seen.put_nowait(number.get()))
                cancel = timer.call_within(3_600, functools.partial(seen.put_nowait, -1))
                cancel()
            async with asyncio.timeout(20):
                self.assertCountEqual([await seen.get() for _ in range(count)], range(count))

    async def test_fragments_of_a_reply_are_joined(self) -> None:
        async with session_with(member := Member()) as session:
            get = asyncio.create_task(session.get("ä"))
            call = await member.asked("get")
            frame = {"id": call.id, "reply": {"lease": {"name": "ä"}}}
            data = json.dumps(frame, ensure_ascii=False).encode()
            await call.connection.send([bytes([byte]) for byte in data], text=True)
            self.assertEqual((await get).name, "ä")

    async def test_forked_child_does_not_cancel_its_parents_watch(self) -> None:
        async with session_with(member := Member()) as session:
            watch = asyncio.create_task(session.watch(name="a"))
            await (await member.asked("watch")).reply({"watching": {"revision": "1"}})
            watcher = await watch
            # A fork by a C program runs no hook, so the child's socket stays connected.
            with mock.patch("os.getpid", return_value=0):
                watcher.close()
            get = asyncio.create_task(session.get("a"))
            await (await member.asked("get")).reply({"lease": {}})
            await get
