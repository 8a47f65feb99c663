"""A closing session releases no plain lock while work runs under it."""

import asyncio
from unittest import mock

from server import ServerTest, SessionTest, run_program

import tenure

CLOSING_HANDLER = """
import signal, sys, time, tenure
name, mode = sys.argv[1:]
signal.signal(signal.SIGTERM, lambda *_: session.close())
session, other = tenure.sync.connect(), tenure.sync.connect()

def work():
    try:
        signal.raise_signal(signal.SIGTERM)
        while guard.is_held():
            time.sleep(0.01)
    finally:
        print(bool(other.get(name).held))

try:
    with session.hold(name, ttl=300) as guard:
        guard.run(work) if mode == "run" else work()
except tenure.LeaseLost as error:
    print(error.lost.why, bool(other.get(name).held))
"""


class Tasks(SessionTest):
    def setUp(self) -> None:
        self.enterContext(mock.patch("tenure.state.CLOSE_SECONDS", 60))
        self.began = asyncio.Event()
        self.stopping = asyncio.Event()
        self.finish = asyncio.Event()

    async def asyncTearDown(self) -> None:
        self.finish.set()

    async def work(self, guard: tenure.Guard) -> None:
        self.guard = guard
        self.began.set()
        try:
            await guard.lost()
        finally:
            self.stopping.set()
            await self.finish.wait()

    async def start(self, uses_run: bool) -> asyncio.Task[None]:
        async def request() -> None:
            async with self.session.hold(self.name, ttl=300) as guard:
                await (guard.run(self.work, guard) if uses_run else self.work(guard))

        task = asyncio.create_task(request())
        await self.began.wait()
        return task

    async def expect_release_after_the_work(self, closing: asyncio.Task[None]) -> None:
        successor = asyncio.create_task(self.other.hold(self.name, timeout=60))
        await self.queued(self.name)
        await self.other.check(self.name, self.guard.token)
        self.finish.set()
        await closing
        await successor

    async def test_cancelled_run_keeps_its_lease(self) -> None:
        task = await self.start(uses_run=True)
        closing = asyncio.create_task(self.session.close())
        await self.stopping.wait()
        await self.guard.set_value("cleaning up")
        with self.assertRaises(tenure.Unavailable):
            await self.session.hold(f"{self.name}/new")
        await self.expect_release_after_the_work(closing)
        with self.assertRaises(tenure.LeaseLost):
            await task

    async def test_block_of_another_task_releases_at_its_end(self) -> None:
        task = await self.start(uses_run=False)
        closing = asyncio.create_task(self.session.close())
        await self.stopping.wait()
        await self.expect_release_after_the_work(closing)
        await task

    async def test_lease_of_slow_work_is_released_after_the_close(self) -> None:
        task = await self.start(uses_run=True)
        with mock.patch("tenure.state.CLOSE_SECONDS", 0.01):
            await self.session.close()
        self.assertFalse(self.guard.is_held())
        await self.other.check(self.name, self.guard.token)
        self.finish.set()
        with self.assertRaises(tenure.LeaseLost):
            await task
        await self.other.wait(self.name, timeout=60)

    async def test_close_inside_a_run_waits_for_other_runs(self) -> None:
        task = await self.start(uses_run=True)
        own = await self.session.hold(f"{self.name}/own", ttl=300)
        closing = asyncio.create_task(own.run(self.session.close))
        await self.stopping.wait()
        await self.guard.set_value("cleaning up")
        self.finish.set()
        await asyncio.gather(task, closing, return_exceptions=True)

    async def test_lost_lease_is_released_only_after_its_run(self) -> None:
        guard = await self.session.hold(self.name, ttl=300)
        task = asyncio.create_task(guard.run(self.work, guard))
        await self.began.wait()
        guard._grant.report(tenure.Lost(guard.token, "unheard"))
        await self.stopping.wait()
        await self.session.hold(f"{self.name}/later")  # A release would precede this call.
        await self.other.check(self.name, guard.token)
        self.finish.set()
        with self.assertRaises(tenure.LeaseLost):
            await task
        await self.other.hold(self.name, timeout=60)

    async def test_work_may_close_its_session(self) -> None:
        guards = await self.session.hold_all([self.name, f"{self.name}/2"], ttl=300)

        async def work() -> None:
            try:
                await self.session.close()
            finally:
                for guard in guards.values():
                    await self.other.check(guard.name, guard.token)

        with self.assertRaises(tenure.LeaseLost):
            async with asyncio.timeout(30):
                await guards.run(work)
        await self.other.hold_all(guards, timeout=60)


class Threads(ServerTest):
    def test_close_in_a_signal_handler_releases_after_the_work(self) -> None:
        for mode in ("run", "block"):
            with self.subTest(mode):
                arguments = ("-c", CLOSING_HANDLER, f"{self.name}/{mode}", mode)
                result = run_program(*arguments, TENURE_ENDPOINTS=self.server.address)
                self.assertEqual(result, (0, "True\nclosed False\n"))
