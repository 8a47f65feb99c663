"""The client's rules, against a mock member."""

import asyncio
import contextlib
import os
import tempfile
import time
import unittest
from collections.abc import AsyncIterator
from typing import Any
from unittest import mock

from member import Member

import tenure


@contextlib.asynccontextmanager
async def session_with(*members: Member) -> AsyncIterator[tenure.Session]:
    """A session with these mock members. It closes without waiting for their responses."""
    async with contextlib.AsyncExitStack() as stack:
        for member in members:
            await stack.enter_async_context(member)
        session = tenure.connect(*(member.address for member in members))
        await session.__aenter__()
        try:
            yield session
        finally:
            # Skip the releases, which would wait for a response.
            with mock.patch("tenure.state._drain_seconds", return_value=0):
                await session.close()


async def guarded(session: tenure.Session, member: Member, **options: Any) -> tenure.Guard:
    hold = asyncio.create_task(session.hold("a", holder="h", **options))
    await (await member.asked("acquire")).grant()
    return await hold


class Rules(unittest.IsolatedAsyncioTestCase):
    async def test_refused_retry_is_unknown(self) -> None:
        member = Member()
        async with session_with(member) as session:
            claim = asyncio.create_task(session.claim("a", holder="h"))
            first = await member.asked("claim")
            first.cut()
            again = await member.asked("claim")
            self.assertEqual(first.body["seq"], again.body["seq"])
            self.assertEqual(first.body["instance"], again.body["instance"])
            self.assertEqual(int(first.body["instance"]), session.instance)
            await again.refuse("held", holder="h", token="9", by_you=True)
            with self.assertRaises(tenure.Unknown) as caught:
                await claim
            self.assertEqual((caught.exception.last or {})["code"], "held")

    async def test_belief_counts_from_the_retrys_send_time(self) -> None:
        member = Member()
        async with session_with(member) as session:
            claim = asyncio.create_task(session.claim("a", holder="h", ttl=20))
            (await member.asked("claim")).cut()
            again = await member.asked("claim")
            before = session.clock.now()
            await again.grant()
            guard = await claim
            self.assertTrue(guard.is_held())
            self.assertLess(guard.safe_until, before + 19_600_000_000)

    async def test_an_overdue_attempt_is_sent_through_the_next_endpoint(self) -> None:
        silent, other = Member(), Member()
        async with session_with(silent, other) as session:
            began = time.monotonic()
            claim = asyncio.create_task(session.claim("a", holder="h", ttl=1.2))
            first = await silent.asked("claim")
            again = await other.asked("claim")
            self.assertGreaterEqual(time.monotonic() - began, 0.2)
            self.assertEqual(first.body["seq"], again.body["seq"])
            await again.grant()
            self.assertTrue((await claim).is_held())

    async def test_late_success_on_the_old_link_counts_from_its_own_send_time(self) -> None:
        slow, other = Member(), Member()
        async with session_with(slow, other) as session:
            claim = asyncio.create_task(session.claim("a", holder="h", ttl=3, within=30))
            first = await slow.asked("claim")
            received_at = session.clock.now()
            await other.asked("claim")
            await first.grant(ttl_ms=100_000)
            self.assertLess((await claim).safe_until, received_at + 98_000_000_000)

    async def test_slot_outside_the_pool_is_not_accepted(self) -> None:
        member = Member()
        async with session_with(member) as session:
            hold = asyncio.create_task(session.hold("p", holder="h", slots=2))
            slot = {"namespace": "default", "name": "p/2", "slot": 2, "token": "7"}
            times = {"ttl_ms": 9_000, "hold_ms": 0, "extend_after_ms": 0, "confirmed": False}
            await (await member.asked("acquire")).reply({"granted": slot | times})
            await (await member.asked("acquire")).refuse("bad_name")
            with self.assertRaises(tenure.BadCall):
                await hold

    async def test_refused_cooldown_is_followed_by_a_plain_release(self) -> None:
        member = Member()
        async with session_with(member) as session:
            guard = await guarded(session, member)
            release = asyncio.create_task(guard.release(cooldown=60))
            await (await member.asked("release")).refuse("bad_ttl")
            with self.assertRaises(tenure.Refused):
                await release
            self.assertNotIn("cooldown_ms", (await member.asked("release")).body)

    async def test_unauthenticated_release_keeps_its_cooldown(self) -> None:
        member = Member()
        async with session_with(member) as session:
            guard = await guarded(session, member)
            release = asyncio.create_task(guard.release(cooldown=60))
            for _ in range(2):
                attempt = await member.asked("release")
                self.assertIn("cooldown_ms", attempt.body)
                await attempt.refuse("unauthenticated")
            with self.assertRaises(tenure.Refused):
                await release
            await asyncio.wait_for(asyncio.gather(*session._claimer.keys.cleanups), 10)
            self.assertTrue(member.calls.empty(), "a plain release would let the job run again")

    async def test_waiter_moves_to_a_changed_token_before_any_refusal(self) -> None:
        file = self.enterContext(tempfile.NamedTemporaryFile("w", buffering=1))
        file.write("tenure-token-01\n")
        self.enterContext(mock.patch.dict(os.environ, TENURE_TOKEN_FILE=file.name))
        member = Member()
        async with session_with(member) as session:
            hold = asyncio.create_task(session.hold("a"))
            first = await member.asked("acquire")
            file.seek(0)
            file.write("tenure-token-02\n")
            again = await member.asked("acquire")
            assert again.connection.request is not None
            header = again.connection.request.headers["authorization"]
            self.assertEqual((header, again.body), ("Bearer tenure-token-02", first.body))
            await again.grant()
            await hold

    async def test_late_claim_of_several_releases_the_rest(self) -> None:
        member = Member()
        async with session_with(member) as session:
            claim = asyncio.create_task(session.claim_all(["b", "a"], holder="h", within=3))
            first = await member.asked("claim")
            await first.refuse("unknown", retry_after_ms=0)
            await (await member.asked("claim")).refuse("late")
            with self.assertRaises(tenure.Unknown):
                await claim
            reads = [await member.asked("get") for _ in range(2)]
            for read in reads:
                held = {"held": {"holder": "h", "token": "9"}} if read.body["name"] == "b" else {}
                await read.reply({"lease": held})
            release = (await member.asked("release")).body
            self.assertEqual((release["name"], release["instance"]), ("b", first.body["instance"]))

    async def test_claim_with_too_short_a_ttl_gets_its_refusal(self) -> None:
        home, other = Member(), Member()
        async with session_with(home, other) as session:
            claim = asyncio.create_task(session.claim("a", holder="h", ttl=0.001))
            asked = await home.asked("claim")
            with self.assertRaises(TimeoutError):
                # An attempt that is overdue would be sent here.
                await asyncio.wait_for(other.calls.get(), 0.3)
            await asked.refuse("bad_ttl")
            with self.assertRaises(tenure.BadCall):
                await claim

    async def test_going_moves_the_session_and_its_guard(self) -> None:
        home, other = Member(), Member()
        async with session_with(home, other) as session:
            claim = asyncio.create_task(session.claim("a", holder="h", ttl=1.2))
            first = await home.asked("claim")
            await first.grant(extend_after_ms=300)
            guard = await claim
            await first.send_away()
            extend = await other.asked("extend")
            await extend.grant()
            self.assertTrue(guard.is_held())

    async def test_going_is_ignored_with_one_endpoint(self) -> None:
        home = Member()
        async with session_with(home) as session:
            claim = asyncio.create_task(session.claim("a", holder="h", ttl=20.0))
            first = await home.asked("claim")
            await first.send_away(after_ms=0)
            await first.grant()
            self.assertTrue((await claim).is_held())

    async def test_dead_endpoints_are_skipped_and_reported(self) -> None:
        async with Member() as gone:
            dead = gone.address
        live = Member()
        async with live, tenure.connect(dead, live.address) as session:
            get = asyncio.create_task(session.get("a"))
            await (await live.asked("get")).reply({"lease": {"revision": "18446744073709551615"}})
            self.assertEqual((await get)["revision"], (1 << 64) - 1)
        with self.assertRaisesRegex(tenure.Unavailable, dead):
            async with tenure.connect(dead):
                pass

    async def test_acquire_keeps_its_seq_across_reconnects(self) -> None:
        member = Member()
        async with session_with(member) as session:
            hold = asyncio.create_task(session.hold("a", holder="h"))
            first = await member.asked("acquire")
            first.cut()
            again = await member.asked("acquire")
            self.assertEqual(first.body, again.body)
            await again.grant()
            self.assertTrue((await hold).is_held())

    async def test_sending_a_release_or_transfer_ends_belief_for_good(self) -> None:
        for verb, why in (("release", "released"), ("transfer", "transferred")):
            member = Member()
            async with session_with(member) as session:
                guard = await guarded(session, member)
                act = guard.release() if verb == "release" else guard.transfer("other")
                acting = asyncio.create_task(act)
                asked = await member.asked(verb)
                self.assertFalse(guard.is_held())
                self.assertEqual((await guard.lost()).why, why)
                await asked.reply({"released": {"token": "7"}})
                await acting
                self.assertFalse(guard.is_held())

    async def test_a_refused_transfer_releases_the_lease(self) -> None:
        member = Member()
        async with session_with(member) as session:
            guard = await guarded(session, member)
            transfer = asyncio.create_task(guard.transfer("other"))
            await (await member.asked("transfer")).refuse("not_waiting")
            with self.assertRaises(tenure.Refused):
                await transfer
            await (await member.asked("release")).reply({"released": {"token": "7"}})

    async def test_a_second_claim_of_a_lease_is_refused(self) -> None:
        member = Member()
        async with session_with(member) as session:
            await guarded(session, member)
            with self.assertRaises(tenure.Refused) as caught:
                await session.claim("a", holder="h")
            self.assertEqual(
                (caught.exception.code, caught.exception.problem["by_you"]), ("held", True)
            )

    async def test_names_are_sent_composed(self) -> None:
        member = Member()
        typed, composed = "u\u0308", "\u00fc"
        async with session_with(member) as session:
            claim = asyncio.create_task(session.claim(typed, holder=typed, namespace=typed))
            asked = await member.asked("claim")
            names = [asked.body[field] for field in ("namespace", "name", "holder")]
            self.assertEqual(names, [composed] * 3)
            await asked.grant()
            guard = await claim
            self.assertEqual([guard.namespace, guard.name, guard.holder], [composed] * 3)
            transfer = asyncio.create_task(guard.transfer(typed))
            asked = await member.asked("transfer")
            self.assertEqual(asked.body["to"], composed)
            await asked.reply({"released": {"token": "7"}})
            await transfer
            count = asyncio.create_task(session.count(prefix=typed))
            asked = await member.asked("count")
            self.assertEqual(asked.body["prefix"], composed)
            await asked.reply({"counted": {"held": 0}})
            await count

    async def test_grant_of_an_unknown_claim_is_released(self) -> None:
        member = Member()
        async with session_with(member) as session:
            began = time.monotonic()
            claim = asyncio.create_task(session.claim("a", holder="h", within=0.2))
            asked = await member.asked("claim")
            with self.assertRaises(tenure.Unknown):
                await claim
            look = await member.asked("get")
            self.assertGreater(
                time.monotonic() - began, (asked.body["deadline_ms"] + 1_500) / 1_000 - 0.1
            )
            held = {"holder": "h", "token": "9", "ttl_ms": 1, "remaining_ms": 1, "confirmed": True}
            await look.reply(
                {"lease": {"namespace": "default", "name": "a", "held": held, "revision": "1"}}
            )
            release = await member.asked("release")
            self.assertEqual(
                (release.body["token"], int(release.body["instance"])), ("9", session.instance)
            )
            await release.reply({"released": {"token": "9"}})

    # After a forced transfer to our holder, our next claim gets the grant with the same token.
    async def test_claim_waits_while_a_refused_release_can_take_effect(
        self,
    ) -> None:
        member = Member()
        async with session_with(member) as session:
            with self.assertRaises(tenure.Unknown):
                await session.claim("a", holder="h", within=0.01)
            await member.asked("claim")
            held = {"holder": "h", "token": "9", "ttl_ms": 1, "remaining_ms": 1, "confirmed": False}
            lease = {"namespace": "default", "name": "a", "held": held, "revision": "1"}
            await (await member.asked("get")).reply({"lease": lease})
            (await member.asked("release")).cut()
            for _ in range(2):
                await (await member.asked("release")).refuse("not_yours")
            with self.assertRaises(tenure.Unavailable):
                await session.claim("a", holder="h", within=0.5)
            self.assertTrue(member.calls.empty())

    async def test_invalid_call_raises_bad_call(self) -> None:
        member = Member()
        async with session_with(member) as session:
            for code, kind in (
                ("bad_name", tenure.BadCall),
                ("too_large", tenure.BadCall),
                ("held", tenure.Refused),
            ):
                claim = asyncio.create_task(session.claim("a", holder="h"))
                await (await member.asked("claim")).refuse(code)
                with self.assertRaises(tenure.Refused) as caught:
                    await claim
                self.assertIs(type(caught.exception), kind)
            mistakes: list[dict[str, Any]] = [{"ttl": "15s"}, {"timeout": "x"}]
            for wrong in mistakes:
                with self.assertRaisesRegex(TypeError, f"^{next(iter(wrong))} is "):
                    await session.hold("a", holder="h", **wrong)
            with self.assertRaisesRegex(TypeError, "^timeout is 'x'"):
                await session.wait("a", **wrong)
            self.assertTrue(member.calls.empty())

    async def test_closed_session_rejects_calls(self) -> None:
        async with Member() as member:
            async with tenure.connect(member.address) as session:
                pass
            for call in (session.get("a"), session.hold("a", holder="h"), session.watch(name="a")):
                with self.assertRaisesRegex(tenure.Unavailable, "^this session is closed"):
                    await call

    async def test_refused_transfer_is_reported_as_given_up(
        self,
    ) -> None:
        member = Member()
        async with session_with(member) as session:
            guard = await guarded(session, member)
            transfer = asyncio.create_task(guard.transfer("h2"))
            asked = await member.asked("transfer")
            self.assertFalse(guard.is_held())
            await asked.refuse("not_waiting")
            with self.assertRaises(tenure.Refused):
                await transfer
            lost = await guard.lost()
            self.assertEqual(
                (lost.why, lost.reason, guard.is_held()), ("given_up", "not_waiting", False)
            )
            await (await member.asked("release")).reply({"released": {"token": "7"}})

    async def test_abandoned_hold_is_cancelled(self) -> None:
        member = Member()
        async with session_with(member) as session:
            hold = asyncio.create_task(session.hold("a", holder="h"))
            asked = await member.asked("acquire")
            hold.cancel()
            self.assertEqual((await member.asked("cancel")).body, {"id": asked.id})

    async def test_unextended_guard_expires_and_is_released(self) -> None:
        member = Member()
        async with session_with(member) as session:
            guard = await guarded(session, member, ttl=0.6)
            self.assertTrue(guard.is_held())
            extend = await member.asked("extend")
            async with asyncio.timeout(5):
                self.assertEqual((await guard.lost()).why, "unheard")
            self.assertFalse(guard.is_held())
            await extend.grant(ttl_ms=600)
            release = await member.asked("release")
            self.assertFalse(guard.is_held(), "a late answer brings nothing back")
            await release.reply({"released": {"token": "7"}})

    async def test_watch_resumes_after_the_last_event(self) -> None:
        member = Member()
        async with session_with(member) as session:
            watch = asyncio.create_task(session.watch(prefix="a"))
            asked = await member.asked("watch")
            await asked.reply({"watching": {"revision": "4"}})
            watcher = await watch
            await asked.push_event(5)
            self.assertEqual((await anext(watcher)).revision, 5)
            asked.cut()
            following = asyncio.create_task(anext(watcher))
            again = await member.asked("watch")
            self.assertEqual(again.body["after"], "5")
            await again.reply({"watching": {"revision": "5"}})
            await again.push_event(5)
            await again.push_event(6)
            self.assertEqual((await following).revision, 6)
            await again.refuse("compacted")
            with self.assertRaises(tenure.Refused):
                await anext(watcher)
