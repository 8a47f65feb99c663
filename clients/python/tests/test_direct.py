"""A direct acquire takes a free lease or slot without a confirmation."""

import asyncio
import unittest

from member import Member, ReceivedCall
from test_session import session_with


async def released(member: Member) -> ReceivedCall:
    release = await member.asked("release")
    await release.reply({"released": release.body})
    return release


class Rules(unittest.IsolatedAsyncioTestCase):
    async def test_confirmed_slot_needs_no_further_call(self) -> None:
        async with session_with(member := Member()) as session:
            hold = asyncio.create_task(session.hold("a", slots=2, value="v"))
            first = await member.asked("acquire")
            await first.refuse("late")
            again = await member.asked("acquire")
            self.assertGreater(int(again.body["seq"]), int(first.body["seq"]))
            self.assertEqual(again.body["value"], "v")
            await again.grant(slot=1)
            self.assertTrue((await hold).is_held())

    async def test_grant_after_cancelled_is_released(self) -> None:
        for slots, slot, name in ((None, None, "a"), (2, 1, "a/1")):
            async with session_with(member := Member()) as session:
                hold = asyncio.create_task(session.hold("a", slots=slots))
                acquire = await member.asked("acquire")
                hold.cancel()
                await (await member.asked("cancel")).reply({"cancelled": {}})
                await acquire.grant(slot=slot)
                body = (await released(member)).body
                self.assertEqual((body["name"], body["instance"]), (name, acquire.body["instance"]))

    async def test_close_finds_a_slot_whose_outcome_is_unknown(self) -> None:
        async with session_with(member := Member()) as session:
            hold = asyncio.create_task(session.hold("a", slots=2, holder="h"))
            acquire = await member.asked("acquire")
            hold.cancel()
            await member.asked("cancel")
            await acquire.refuse("unknown")
            close = asyncio.create_task(session.close())
            slot = {"name": "a/1", "held": {"holder": "h", "token": "7", "confirmed": True}}
            await (await member.asked("list")).reply({"page": {"leases": [slot]}})
            self.assertEqual((await released(member)).body["name"], "a/1")
            await close

    async def test_late_slot_is_released_after_the_held_one(self) -> None:
        async with session_with(member := Member()) as session:
            hold = asyncio.create_task(session.hold("a", slots=2))
            first = await member.asked("acquire")
            link = await session._channel.links.get()
            link.send("claim", {})  # An unanswered claim keeps the link open.
            await member.asked("claim")
            link.leave("the test has replaced it")
            await (await member.asked("acquire")).grant(token=7, slot=0)
            guard = await hold
            await first.grant(token=8, slot=1)
            await link.await_listeners()
            release = asyncio.create_task(guard.release())
            for expected in (("a/0", "7"), ("a/1", "8")):
                body = (await released(member)).body
                self.assertEqual((body["name"], body["token"]), expected)
            await release
