"""Blocking work under an asyncio session, and guards in a pool of threads."""

import asyncio
import threading
from concurrent.futures import ThreadPoolExecutor

import rig
from server import ServerTest, SessionTest, until

import tenure


class InThread(SessionTest):
    def setUp(self) -> None:
        self.began = threading.Event()
        self.cancelled = threading.Event()
        self.finish = threading.Event()

    async def asyncTearDown(self) -> None:
        self.finish.set()

    def work(self, guard: tenure.Guard) -> None:
        self.guard = guard
        self.began.set()
        rig.until("the cancellation", lambda: not guard.is_held(), seconds=20)
        self.cancelled.set()
        self.finish.wait()

    async def expect_held_until_the_end(self, task: asyncio.Task[None]) -> None:
        await until(self.cancelled.is_set)
        await self.other.check(self.name, self.guard.token)
        self.assertGreater(self.guard.remaining(), 0)
        self.assertFalse(task.done())
        self.finish.set()
        await self.other.hold(self.name, timeout=20)

    async def test_job_keeps_its_lease_after_max_time(self) -> None:
        async def job() -> None:
            async with self.session.once_for(self.name, "1", ttl=60, max_time=0.01) as guard:
                await guard.run(tenure.in_thread(self.work), guard)

        task = asyncio.create_task(job())
        await self.expect_held_until_the_end(task)
        with self.assertRaises(tenure.Interrupted):
            await task

    async def test_leader_keeps_its_lease_after_stop(self) -> None:
        election = self.session.election(self.name, ttl=60)
        task = asyncio.create_task(election.lead(tenure.in_thread(self.work)))
        await until(self.began.is_set)
        election.stop()
        await self.expect_held_until_the_end(task)
        await task

    async def test_lock_outlasts_repeated_cancellations(self) -> None:
        async def request() -> None:
            async with self.session.hold(self.name, ttl=60) as guard:
                await tenure.in_thread(self.work)(guard)

        task = asyncio.create_task(request())
        for event in (self.began, self.cancelled):
            await until(event.is_set)
            task.cancel()
        await self.expect_held_until_the_end(task)
        with self.assertRaises(asyncio.CancelledError):
            await task

    async def test_generator_does_not_count_as_done(self) -> None:
        with self.assertRaises(TypeError):
            tenure.in_thread(lambda: (yield))

    async def test_error_after_a_cancellation_is_logged(self) -> None:
        def work(guard: tenure.Guard) -> None:
            try:
                rig.until("the cancellation", guard.ensure_held, seconds=20)
            except asyncio.CancelledError:
                raise KeyError("cleanup") from None

        with self.assertLogs("tenure", "ERROR") as logs, self.assertRaises(TimeoutError):
            async with self.session.hold(self.name) as guard, asyncio.timeout(0):
                await guard.run(tenure.in_thread(work), guard)
        self.assertIn("KeyError", logs.output[0])

    async def test_results_and_errors_pass_through(self) -> None:
        self.assertEqual(await tenure.in_thread(pow)(2, 3), 8)
        with self.assertRaises(ZeroDivisionError):
            await tenure.in_thread(lambda: 1 / 0)()
        with self.assertRaises(TypeError):
            _ = await tenure.in_thread(lambda: asyncio.sleep(0))()
        self.assertRaises(TypeError, tenure.in_thread, asyncio.sleep)


class PooledThread(ServerTest):
    def setUp(self) -> None:
        self.pool = self.enterContext(ThreadPoolExecutor(1))
        self.session = self.enterContext(tenure.sync.connect(self.server.address))

    def test_next_request_of_the_thread_waits(self) -> None:
        def hold() -> tenure.sync.Guard:
            return self.session.hold(self.name, owned=False, reuse=True)

        first = self.pool.submit(hold).result()
        second = self.pool.submit(hold)
        self.server.wait_for_queue(self.name)
        first.release()
        self.assertGreater(second.result().token, first.token)

    def test_several_leases_can_have_no_owner(self) -> None:
        self.session.hold_all([self.name, f"{self.name}/2"], owned=False)
        with self.assertRaises(tenure.Refused) as caught:
            self.session.hold(self.name, timeout=0)
        self.assertEqual(caught.exception.code, "still_held")

    def test_reuse_is_advised_only_inside_a_block(self) -> None:
        guard = self.session.hold(self.name)
        with self.assertRaisesRegex(tenure.NestedHold, "owned=False") as caught:
            self.session.hold(self.name)
        self.assertNotIn("reuse=True", str(caught.exception))
        with guard, self.assertRaisesRegex(tenure.NestedHold, "reuse=True"):
            self.session.hold(self.name)
