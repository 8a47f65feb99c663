"""Which ends of a job count as a success."""

import asyncio
import contextlib
import signal
import sys
from unittest import mock

from server import SessionTest, run_program, until
from test_outage import JumpingClock

import tenure
from tenure.runtime.clock import SECOND

JOB = """
import os, signal, sys, time, tenure
name, mode = sys.argv[1:]
session = tenure.sync.connect()
if handler := {"handler": sys.exit, "close": session.close}.get(mode):
    signal.signal(signal.SIGTERM, lambda *_: handler())
signal.signal(signal.SIGINT, signal.default_int_handler)

def work(guard):
    if mode == "exit":
        sys.exit(0)
    try:
        os.kill(os.getpid(), signal.SIGINT if mode == "ctrl-c" else signal.SIGTERM)
        guard.sleep(300)
    except KeyboardInterrupt:
        sys.exit(0)
    except BaseException:
        if mode == "handler":
            raise
        print("held" if guard.remaining() else "lost", end=" ")

try:
    with session.once_for(name, mode, ttl=300) as guard:
        guard.run(work, guard)
except tenure.LeaseLost as error:
    print(error.lost.why, end="")
"""

FORKING_JOB = """
import os, sys, tenure
with tenure.sync.connect().once_for(sys.argv[1], "1", ttl=300):
    if os.fork() == 0:
        sys.exit(0)
    print(os.wait()[1])
"""


class JobEnds(SessionTest):
    async def cooldown(self) -> tenure.Cooldown | None:
        return (await self.other.get(f"{self.name}/for/1")).cooldown

    async def test_exit_after_a_handler_has_set_a_flag_is_no_success(self) -> None:
        self.addCleanup(signal.signal, signal.SIGTERM, signal.getsignal(signal.SIGTERM))
        for signals in (1, 0):
            handler = mock.Mock()
            signal.signal(signal.SIGTERM, handler)
            with self.assertRaises(SystemExit):
                async with self.session.once_for(self.name, "1"):
                    if signals:
                        signal.raise_signal(signal.SIGTERM)
                    sys.exit(0)
            self.assertEqual(bool(await self.cooldown()), not signals)
            self.assertEqual(handler.call_count, signals)
            self.assertIs(signal.getsignal(signal.SIGTERM), handler)

    async def test_exit_from_a_handler_that_the_job_has_set_is_no_success(self) -> None:
        def handler(number: int, frame: object) -> None:
            del number, frame
            sys.exit(0)

        self.addCleanup(signal.signal, signal.SIGTERM, signal.getsignal(signal.SIGTERM))
        with self.assertRaises(SystemExit), mock.patch("tenure.configuration.mistakes._log"):
            async with self.session.once_for(self.name, "1"):
                signal.signal(signal.SIGTERM, handler)
                signal.raise_signal(signal.SIGTERM)
        self.assertIsNone(await self.cooldown())

    async def test_exit_of_a_cancelled_job_still_ends_the_program(self) -> None:
        task = asyncio.current_task()
        assert task is not None
        with self.assertRaises(SystemExit):
            async with self.session.once_for(self.name, "1"):
                task.cancel()
                with contextlib.suppress(asyncio.CancelledError):
                    await asyncio.Future()
                sys.exit(0)
        self.assertIsNone(await self.cooldown())

    async def test_forked_child_of_a_job_keeps_its_exit_code(self) -> None:
        arguments = ("-W", "ignore", "-c", FORKING_JOB, self.name)
        self.assertEqual(run_program(*arguments, TENURE_ENDPOINTS=self.server.address), (0, "0\n"))

    async def test_exit_is_a_success_unless_a_signal_caused_it(self) -> None:
        for mode, output in (
            ("exit", ""),
            ("handler", ""),
            ("ctrl-c", ""),
            ("swallowed", "held cancelled"),
            ("close", "held closed"),
        ):
            with self.subTest(mode):
                ran = run_program("-c", JOB, self.name, mode, TENURE_ENDPOINTS=self.server.address)
                self.assertEqual(ran, (0, output))
                marker = await self.other.get(f"{self.name}/for/{mode}")
                self.assertEqual((marker.held, bool(marker.cooldown)), (None, mode == "exit"))

    async def test_only_exit_code_zero_is_a_success(self) -> None:
        for code in (1, "failed", None):
            with self.assertRaises(SystemExit):
                async with self.session.once_for(self.name, "1"):
                    sys.exit(code)
            self.assertEqual(bool(await self.cooldown()), code is None)

    async def test_cancellations_inside_the_job_are_no_interruption(self) -> None:
        async def fail() -> None:
            raise KeyError

        async with self.session.once_for(self.name, "1"):
            with contextlib.suppress(TimeoutError):
                async with asyncio.timeout(0):
                    await asyncio.Future()
            with contextlib.suppress(ExceptionGroup):
                async with asyncio.TaskGroup() as group:
                    group.create_task(fail())
        self.assertIsNotNone(await self.cooldown())

    async def test_close_waits_for_a_job_without_a_block(self) -> None:
        self.enterContext(mock.patch("tenure.state.CLOSE_SECONDS", 60))
        guard = await self.session.once_for(self.name, "1")
        closing = asyncio.create_task(self.session.close())
        self.assertEqual((await guard.wait_ending()).why, "closed")
        await self.other.check(self.name, guard.token)
        with self.assertRaises(tenure.Interrupted):
            await guard.done()
        await closing
        await self.other.once_for(self.name, "1", timeout=0)

    async def test_lease_that_is_lost_after_the_margin_is_released_after_the_job(self) -> None:
        self.session.clock = clock = JumpingClock()
        self.enterContext(mock.patch("tenure.leases.grant.Grant._extend_at", return_value=2**62))
        with self.assertRaises(tenure.LeaseLost):
            async with self.session.once_for(self.name, "1", ttl=300, stop_margin=100) as guard:
                clock.jumped = 200 * SECOND
                await guard.wait_ending()
                clock.jumped = 300 * SECOND
                await guard.lost()
                await until(lambda: not self.session._claimer.keys.cleanups)
                await self.other.check(self.name, guard.token)
        await self.other.hold(self.name, timeout=30)

    async def test_lease_that_is_lost_without_a_margin_is_released_after_the_job(self) -> None:
        self.session.clock = clock = JumpingClock()
        with self.assertRaises(tenure.LeaseLost):
            async with self.session.once_for(self.name, "1", ttl=300) as guard:
                clock.jumped = 300 * SECOND
                await guard.lost()
                await until(lambda: not self.session._claimer.keys.cleanups)
                await self.other.check(self.name, guard.token)
        await self.other.hold(self.name, timeout=30)
