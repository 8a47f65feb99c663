"""Cancellations and signals that coincide with something else."""

import asyncio
import contextlib
import time
from collections.abc import Awaitable, Callable
from unittest import mock

from server import ServerTest, SessionTest, run_program

import tenure
from tenure.testing import FakeGuard

# The task of each `wait_for` is done before the caller wakes, as it often is after a pause.
TERMINATED_IN_WAIT_FOR = """
import asyncio, logging, signal, sys, time, tenure
logging.disable()

async def main():
    async with tenure.connect() as session, session.hold(sys.argv[1], ttl=300) as guard:
        deadline = time.monotonic() + 10
        try:
            signal.raise_signal(signal.SIGTERM)
            while time.monotonic() < deadline:
                await asyncio.wait_for(asyncio.create_task(ready()), 60)
            print("continued")
        finally:
            await asyncio.sleep(0.1)
            print("cleaned up", guard.is_held())

async def ready():
    pass

asyncio.run(main())
"""


class Dropped(SessionTest):
    async def assert_stops(self, start: Callable[[Awaitable[None]], Awaitable[object]]) -> None:
        election = self.session.election(self.name, ttl=300)
        steps = []

        async def ready() -> None:
            pass

        async def loop() -> None:
            deadline = time.monotonic() + 10
            try:
                election.stop()
                while time.monotonic() < deadline:
                    await asyncio.wait_for(asyncio.create_task(ready()), 60)
                steps.append("continued")
            finally:
                await asyncio.wait_for(asyncio.sleep(0.1), 60)
                steps.append("cleaned up")

        await election.lead(lambda _: start(loop()))
        self.assertEqual(steps, ["cleaned up"])

    async def test_loop_around_wait_for_stops(self) -> None:
        await self.assert_stops(lambda loop: loop)

    async def test_loop_in_a_child_task_stops(self) -> None:
        async def in_group(loop: Awaitable[None]) -> None:
            async with asyncio.TaskGroup() as group:
                group.create_task(asyncio.wait_for(loop, None))

        await self.assert_stops(in_group)
        await self.assert_stops(asyncio.gather)

    async def test_run_stops_after_a_pause(self) -> None:
        guard = await self.session.hold(self.name, ttl=300)

        async def resume() -> None:
            guard._grant.report(tenure.Lost(guard.token, "unheard"))

        async def work() -> None:
            await asyncio.wait_for(resume(), 60)
            await asyncio.sleep(2)
            self.fail("the work has continued")

        with (
            self.assertRaises(tenure.LeaseLost),
            mock.patch("tenure.leases.guard_base._log.warning"),
        ):
            await guard.run(work)
        task = asyncio.current_task()
        self.assertEqual(task and task.cancelling(), 0)

    async def test_cleanup_in_the_handler_finishes_however_long_it_is(self) -> None:
        self.enterContext(mock.patch("tenure.runtime.repeat.SWALLOWED_SECONDS", 0))
        guard = FakeGuard()
        steps = []

        async def work() -> None:
            try:
                guard.lose()
                await asyncio.Future()
            finally:
                await asyncio.sleep(0.1)
                steps.append("cleaned up")

        with self.assertRaises(tenure.LeaseLost):
            await guard.run(asyncio.gather(work()))
        self.assertEqual(steps, ["cleaned up"])

    async def test_cleanup_below_the_handler_finishes(self) -> None:
        async def swallow() -> None:
            with contextlib.suppress(asyncio.CancelledError):
                await asyncio.Future()

        for step in (asyncio.Future, swallow, lambda: asyncio.gather(asyncio.sleep(60))):
            with self.subTest(step.__name__):
                await self.assert_cleans_up_after(step)

    async def assert_cleans_up_after(self, step: Callable[[], Awaitable[object]]) -> None:
        election = self.session.election(self.name, ttl=300)
        steps = []

        async def work(_: tenure.Guard) -> None:
            election.stop()
            with contextlib.suppress(asyncio.CancelledError):
                await asyncio.wait_for(step(), 60)
            await asyncio.sleep(0.1)
            steps.append("cleaned up")

        await election.lead(work)
        self.assertEqual(steps, ["cleaned up"])


class Signals(ServerTest):
    def test_sigterm_stops_a_loop_around_wait_for(self) -> None:
        arguments = ("-c", TERMINATED_IN_WAIT_FOR, self.name)
        ran = run_program(*arguments, TENURE_ENDPOINTS=self.server.address)
        self.assertEqual(ran, (143, "cleaned up True\n"))
