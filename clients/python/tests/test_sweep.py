"""A close during a call leaves no grant behind."""

import asyncio

from member import Member
from server import SessionTest
from test_session import session_with

import tenure


class Sweep(SessionTest):
    async def test_close_during_a_call_leaves_no_grant(self) -> None:
        for steps in range(1, 13):
            async with tenure.connect(self.server.address) as session:
                take = session.hold if steps % 3 else session.claim
                call = asyncio.create_task(take(self.name, ttl=300))
                for _ in range(steps):
                    await asyncio.sleep(0)
            await asyncio.gather(call, return_exceptions=True)
            await (await self.other.claim(self.name)).release()

    async def test_close_does_not_take_the_lease_that_it_waited_for(self) -> None:
        held = await self.other.hold(self.name)
        hold = asyncio.create_task(self.session.hold(self.name))
        await self.queued(self.name)
        hold.cancel()
        await self.queued(self.name, 0)
        await held.release()
        await self.session.close()
        end = (await self.other.get(self.name)).last_end
        self.assertEqual(end and end.token, held.token)

    async def test_close_releases_the_slot_of_a_cancelled_acquire(self) -> None:
        member = Member()
        async with session_with(member) as session:
            hold = asyncio.create_task(session.hold("a", slots=2))
            acquire = await member.asked("acquire")
            closing = asyncio.gather(session.close(), hold, return_exceptions=True)
            await (await member.asked("cancel")).reply({"cancelled": {}})
            await acquire.refuse("still_held")
            slot = {"name": "a/1", "held": {"token": "9", "confirmed": False}}
            await (await member.asked("list")).reply({"page": {"leases": [slot]}})
            release = await member.asked("release")
            self.assertEqual((release.body["name"], release.body["token"]), ("a/1", "9"))
            await release.reply({"released": release.body})
            await closing

    async def test_close_finds_a_grant_that_its_read_has_overtaken(self) -> None:
        member = Member()
        async with session_with(member) as session:
            hold = asyncio.create_task(session.hold("a"))
            acquire = await member.asked("acquire")
            closing = asyncio.gather(session.close(), hold, return_exceptions=True)
            await (await member.asked("cancel")).reply({"cancelled": {}})
            await acquire.refuse("unknown")
            await (await member.asked("get")).reply({"lease": {}})
            held = {"token": "9", "holder": acquire.body["holder"]}
            await (await member.asked("get")).reply({"lease": {"held": held}})
            release = await member.asked("release")
            self.assertEqual(release.body["token"], "9")
            await release.reply({"released": release.body})
            await closing
