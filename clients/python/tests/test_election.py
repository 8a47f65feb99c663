"""Elections and `lead` of the asyncio API, against a real server."""

import asyncio
import contextlib
from typing import Any
from unittest import mock

from server import SessionTest, until

import tenure

#: So long that no extend reports a revoke during a test.
TTL = 300


class Work:
    """Work whose cleanup lasts until `finish` is set."""

    def __init__(self) -> None:
        self.started: asyncio.Queue[tenure.Guard] = asyncio.Queue()
        self.cancelled, self.finish = asyncio.Event(), asyncio.Event()

    async def __call__(self, guard: tenure.Guard) -> None:
        self.started.put_nowait(guard)
        try:
            await asyncio.Future()
        finally:
            self.cancelled.set()
            await self.finish.wait()

    async def term(self) -> tenure.Guard:
        return await asyncio.wait_for(self.started.get(), 30)

    async def cancellation(self) -> None:
        await asyncio.wait_for(self.cancelled.wait(), 30)


class Elections(SessionTest):
    async def lead(self) -> tuple[tenure.Election, Work, asyncio.Task[object], tenure.Guard]:
        election, work = self.session.election(self.name, ttl=TTL), Work()
        self.addCleanup(work.finish.set)
        lead = asyncio.create_task(election.lead(work))
        return election, work, lead, await work.term()

    async def ends(self) -> list[str]:
        return [entry.end.why for entry in await self.other.history(self.name)]

    async def test_restart_follows_the_works_cancelled_error_but_not_the_callers(self) -> None:
        errors = [asyncio.CancelledError(), KeyError()]
        work = Work()
        work.finish.set()

        async def fail_twice(guard: tenure.Guard) -> None:
            if errors:
                raise errors.pop()
            await work(guard)

        election = self.session.election(self.name, ttl=TTL)
        with self.assertLogs("tenure") as logs:
            lead = asyncio.create_task(election.lead(fail_twice, restart_after=0.01))
            await work.term()
            lead.cancel()
            await until(lead.cancelled)
        self.assertEqual(len(logs.output), 2)
        self.assertEqual(await self.ends(), ["released"] * 3)

    async def test_observer_sees_leaders_and_values(self) -> None:
        first = self.session.election(self.name, holder="a", value="1")
        second = self.session.election(self.name, holder="b")
        leaders = self.other.election(self.name).observe()
        self.assertIsNone(await anext(leaders))
        guard = await first.campaign()
        self.assertEqual(await anext(leaders), tenure.Leader("a", guard.token, "1"))
        campaign = asyncio.create_task(second.campaign("3"))
        await first.proclaim("2")
        self.assertEqual(await anext(leaders), tenure.Leader("a", guard.token, "2"))
        await self.queued(self.name)
        self.assertEqual([one.holder for one in (await self.other.queue(self.name)).waiters], ["b"])
        await first.resign()
        token = (await campaign).token
        self.assertEqual(await first.leader(), tenure.Leader("b", token, "3"))
        with self.assertRaises(tenure.LeaseLost):
            await first.proclaim("late")

    async def test_revoke_steps_down_after_the_work(self) -> None:
        election, work, lead, guard = await self.lead()
        await self.other.revoke(self.name, guard.token, why="move")
        await work.cancellation()
        self.assertEqual((await guard.wait_ending()).reason, "move")
        await self.other.check(self.name, guard.token)
        work.finish.set()
        self.assertGreater((await work.term()).token, guard.token)
        election.stop()
        self.assertIsNone(await lead)
        self.assertIsNone((await self.other.get(self.name)).held)

    async def test_stuck_work_blocks_the_next_term_and_is_unhealthy(self) -> None:
        election, work, _, guard = await self.lead()
        self.assertEqual(election.health(), tenure.Health(True, True, "leading", True))
        await self.revoke(guard)
        await work.cancellation()
        self.assertEqual(election.health(), tenure.Health(True, False, "not leading", True))
        later = self.session.clock.now() + TTL * 10**9
        with mock.patch.object(self.session.clock, "now", return_value=later):
            self.assertFalse(election.health().healthy)
        self.assertIsNone((await self.other.get(self.name)).held)
        work.finish.set()
        await work.term()
        self.assertTrue(election.health().healthy)

    async def test_repeated_cancellation_waits_for_the_work(self) -> None:
        election, work, lead, guard = await self.lead()
        for _ in range(2):
            lead.cancel()
            await work.cancellation()
            await self.other.check(self.name, guard.token)
        work.finish.set()
        with self.assertRaises(asyncio.CancelledError):
            await lead
        self.assertEqual((await self.ends(), election.health().healthy), (["released"], True))

    async def test_close_does_not_release_under_stuck_work(self) -> None:
        _, work, lead, guard = await self.lead()
        with mock.patch("tenure.elections.terms.CLOSE_SECONDS", 0.05):
            await self.session.close()
        self.assertFalse(guard.is_held())
        await self.other.check(self.name, guard.token)
        work.finish.set()
        self.assertIsNone(await lead)
        await self.other.wait(self.name, timeout=60)

    async def test_outcome_of_the_work_is_that_of_lead(self) -> None:
        def blocking(_: tenure.Guard) -> Any:
            return None

        async def release(guard: tenure.Guard) -> int:
            await guard.release()
            return 7

        election = self.session.election(self.name)
        with self.assertRaises(TypeError), self.assertLogs("tenure"):
            await election.lead(blocking)
        self.assertFalse(election.health().healthy)
        self.assertEqual(await election.lead(release), 7)
        self.assertEqual(await self.ends(), ["released"] * 2)

    async def test_error_of_cancelled_work_is_logged(self) -> None:
        election = self.session.election(self.name)

        async def work(_: tenure.Guard) -> int:
            election.stop()
            try:
                await asyncio.Future()
            finally:
                raise KeyError

        with self.assertLogs("tenure", "ERROR"):
            self.assertIsNone(await election.lead(work))

    async def test_work_that_learns_of_a_revoke_first_does_not_end_lead(self) -> None:
        self.enterContext(mock.patch("tenure.elections.terms.report_changes"))
        tokens: list[int] = []

        async def work(guard: tenure.Guard) -> int:
            tokens.append(guard.token)
            if len(tokens) <= 2:
                await self.other.revoke(self.name, guard.token)
            if len(tokens) == 1:
                await guard.set_value("refused as `ending`")
            elif len(tokens) == 2:
                with contextlib.suppress(tenure.Refused):
                    await guard.set_value("refused as `ending`")
                await guard.wait_ending()
            return len(tokens)

        with self.assertLogs("tenure", "ERROR"):
            self.assertEqual(await self.session.election(self.name, ttl=TTL).lead(work), 3)

    async def test_resign_steps_down_after_the_work(self) -> None:
        election, work, _, guard = await self.lead()
        resign = asyncio.create_task(election.resign())
        await work.cancellation()
        self.assertGreater(guard.remaining(), 0)
        work.finish.set()
        await resign
        self.assertEqual(await self.ends(), ["released"])
        self.assertGreater((await work.term()).token, guard.token)

    async def test_work_that_has_resigned_continues_and_is_healthy(self) -> None:
        election = self.session.election(self.name, ttl=TTL)

        async def work(_: tenure.Guard) -> tenure.Health:
            await election.resign()
            later = self.session.clock.now() + TTL * 10**9
            with mock.patch.object(self.session.clock, "now", return_value=later):
                return election.health()

        self.assertEqual(await election.lead(work), tenure.Health(True, False, "not leading", True))

    async def test_stop_ends_a_campaign_and_later_calls(self) -> None:
        await self.other.hold(self.name)
        election = self.session.election(self.name)
        lead: asyncio.Task[object] = asyncio.create_task(election.lead(Work()))
        await self.queued(self.name)
        await asyncio.to_thread(election.stop)
        self.assertEqual([await lead, await election.lead(Work())], [None, None])
        await self.queued(self.name, 0)

    async def test_usage_error_ends_lead(self) -> None:
        with self.assertRaises(tenure.BadCall):
            await self.session.election(self.name, ttl=0.01).lead(Work())

    async def test_refused_extend_gives_notice_while_the_lease_is_held(self) -> None:
        guard = await self.session.hold(self.name, ttl=TTL)
        notice = asyncio.create_task(guard.wait_ending())
        await self.other.revoke(self.name, guard.token, why="move")
        with self.assertRaises(tenure.Refused):
            await guard.set_value("x")
        self.assertEqual(((await notice).why, guard.is_held()), ("revoked", True))
        await until(lambda: guard.ending and guard.ending.reason == "move")
