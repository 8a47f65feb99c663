"""Tasks of one session, nested holds, and how a loss reaches the program. Uses a real server."""

import asyncio
import json
import pickle
import time

from server import SessionTest, until

import tenure


class Tasks(SessionTest):
    async def test_tasks_and_other_clients_share_one_queue(self) -> None:
        order = []

        async def work(session: tenure.Session, number: int) -> None:
            async with await session.hold(self.name, holder="same"):
                order.append(number)
                await session.get(self.name)
                order.append(number)

        first = await self.session.hold(self.name, holder="same")
        async with asyncio.TaskGroup() as tasks:
            for number, session in enumerate([self.session, self.other] * 2):
                tasks.create_task(work(session, number))
                await self.queued(self.name, number + 1)
            await first.release()
        self.assertEqual(order, [0, 0, 1, 1, 2, 2, 3, 3])

    async def test_nested_hold_is_refused_also_in_a_child_task(self) -> None:
        async with await self.session.hold(self.name, holder="h"):
            with self.assertRaises(tenure.NestedHold):
                await self.session.hold(self.name, holder="h", timeout=5)
            with self.assertRaises(tenure.NestedHold):
                await asyncio.gather(self.session.hold(self.name, holder="h", timeout=5))

    async def test_only_the_outer_block_releases_a_reused_guard(self) -> None:
        async def inner() -> tenure.Guard:
            async with await self.session.hold(self.name, holder="h", reuse=True) as guard:
                return guard

        outer = await self.session.hold(self.name, holder="h", reuse=True)
        self.assertIs(await inner(), outer)
        async with outer:
            self.assertEqual([await inner(), *await asyncio.gather(inner(), inner())], [outer] * 3)
            await self.other.check(self.name, outer.token)
        self.assertIsNone((await self.other.get(self.name)).held)

    async def test_another_task_cannot_reuse(self) -> None:
        await self.session.hold(self.name, holder="h")
        with self.assertRaises(tenure.Refused) as caught:
            await asyncio.gather(self.session.hold(self.name, holder="h", reuse=True, timeout=0))
        self.assertEqual(caught.exception.code, "still_held")

    async def test_close_ends_waiters_before_it_releases(self) -> None:
        await self.session.hold(self.name, holder="h")
        waiter = asyncio.create_task(self.session.hold(self.name, holder="h"))
        await self.queued(self.name)
        await self.session.close()
        with self.assertRaises(tenure.Unavailable):
            await waiter
        self.assertEqual((await self.other.history(self.name))[-1].end.why, "released")


class Losses(SessionTest):
    async def test_run_passes_on_results_and_exceptions(self) -> None:
        async with await self.session.hold(self.name, holder="h") as guard:
            self.assertEqual(await guard.run(asyncio.sleep(0, 1)), 1)
            self.assertEqual(await guard.run(asyncio.sleep, 0, 2), 2)
            with self.assertRaises(tenure.BadCall):
                await guard.run(self.session.get(""))
            with self.assertRaises(TimeoutError):
                async with asyncio.timeout(0):
                    await guard.run(asyncio.sleep(30))
            with self.assertRaises(TypeError):
                await guard.run(time.time)  # type: ignore[arg-type]
            self.assertTrue(guard.is_held())
            await guard.run(guard.release)

    async def test_run_cancels_the_work_and_waits_for_its_cleanup(self) -> None:
        steps: list[str] = []

        async def work() -> None:
            try:
                await self.revoke(guard)
                await asyncio.sleep(30)
                steps.append("continued")
            finally:
                await asyncio.sleep(0.01)
                steps.append("cleaned up")

        guard = await self.session.hold(self.name, holder="h", ttl=3)
        for _ in range(2):  # The second run must not start the work.
            with self.assertRaises(tenure.LeaseLost) as caught:
                await guard.run(work())
            self.assertEqual((caught.exception.lost.token, steps), (guard.token, ["cleaned up"]))

    async def test_block_raises_a_loss_that_only_the_release_finds(self) -> None:
        with self.assertRaises(tenure.LeaseLost) as caught:
            async with await self.session.hold(self.name, holder="h", ttl=300) as guard:
                await self.revoke(guard)
        self.assertEqual(caught.exception.lost.why, "revoked")

    async def test_blocked_event_loop_is_named(self) -> None:
        with self.assertRaisesRegex(tenure.LeaseLost, "blocked the event loop"):
            async with await self.session.hold(self.name, holder="h", ttl=1):
                time.sleep(1)

    async def test_loss_that_the_block_has_seen_is_logged(self) -> None:
        with self.assertLogs("tenure", "WARNING"):
            async with await self.session.hold(self.name, holder="h", ttl=3) as guard:
                await self.revoke(guard)
                await until(lambda: not guard.is_held())
                with self.assertRaises(tenure.LeaseLost):
                    await self.session.hold(self.name, holder="h", reuse=True)

    async def test_loss_that_only_another_task_has_seen_is_raised(self) -> None:
        guard = await self.session.hold(self.name, holder="h")
        monitor = asyncio.create_task(guard.lost())
        closing = asyncio.create_task(self.session.close())
        with self.assertRaises(tenure.LeaseLost):
            async with guard:
                await asyncio.gather(monitor, closing)

    async def test_exception_of_the_block_gets_the_loss_as_a_note(self) -> None:
        with self.assertRaises(KeyError) as caught:
            async with await self.session.hold(self.name, holder="h") as guard:
                await self.revoke(guard)
                raise KeyError
        self.assertIn(self.name, caught.exception.__notes__[0])

    async def test_callback_that_raises_is_logged_and_stops_no_other(self) -> None:
        losses: asyncio.Queue[tenure.Lost] = asyncio.Queue()
        async with await self.session.hold(self.name, holder="h") as released:
            released.on_lost(losses.put)
        guard = await self.session.hold(self.name, holder="h", ttl=3)
        guard.on_lost(lambda _: 1 / 0)
        guard.on_lost(losses.put)
        with self.assertLogs("tenure", "ERROR") as logs:
            await self.revoke(guard)
            self.assertEqual((await asyncio.wait_for(losses.get(), 30)).token, guard.token)
        self.assertIn("ZeroDivisionError", logs.output[0])


class Results(SessionTest):
    async def test_results_have_attributes_and_are_dicts(self) -> None:
        guard = await self.session.hold(self.name, holder="h", value="v")
        [lease] = await self.session.list(prefix=self.name)
        assert lease.held is not None
        self.assertEqual((lease.held.token, lease.held.value), (guard.token, "v"))
        self.assertEqual((lease.cooldown, lease.last_end, lease.pins), (None, None, []))
        self.assertEqual(json.loads(json.dumps(lease)), lease)
        self.assertEqual((await self.session.check(self.name, guard.token)).holder, "h")
        self.assertIsNotNone((await self.session.revoke(self.name, guard.token)).remaining_ms)

    async def test_exceptions_survive_pickling(self) -> None:
        for error in (
            tenure.Done({"code": "cooldown", "message": "done"}),
            tenure.Unknown(2, None),
            tenure.LeaseLost("a", tenure.Lost(7, "unheard")),
        ):
            copy = pickle.loads(pickle.dumps(error))
            for view in (type, str, vars):
                self.assertEqual(view(copy), view(error))

    async def test_session_rejects_another_event_loop(self) -> None:
        with self.assertRaisesRegex(RuntimeError, "another event loop"):
            await asyncio.to_thread(asyncio.run, self.session.get(self.name))
