"""How the work of a service learns that it must stop."""

import asyncio
import contextlib
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from unittest import mock

from server import run_program
from services import ServiceTest, until

import tenure

#: The pool's thread starts inside the block, and then serves an unrelated caller.
INHERITED = """
import sys, tenure
from concurrent.futures import ThreadPoolExecutor
session = tenure.sync.connect()
with session.hold(sys.argv[1]), ThreadPoolExecutor(1) as pool:
    print(pool.submit(session.hold, sys.argv[1], timeout=0, reuse=True).exception().code)
"""


class Blocking(ServiceTest):
    def test_nothing_is_thrown_into_the_work(self):
        service, events = self.new_service(), []

        @service.leader("a")
        def work(guard):
            self.revoke(guard)
            while guard.ending is None:
                pass
            for _ in range(30):
                time.sleep(0.01)
            events.append((guard.is_held(), guard.remaining() > 0))
            with contextlib.suppress(Exception):
                guard.ensure_held()
            events.append("continued")

        with self.assertLogs("tenure"), service:
            until("two terms", lambda: events[1:])
        self.assertEqual(events[:2], [(False, True)] * 2)

    def test_callback_ends_the_loop_of_a_library(self):
        service, began, ended = self.new_service(), threading.Event(), threading.Event()

        @service.leader("a")
        def work(guard):
            guard.on_stop(ended.set)
            began.set()
            ended.wait()

        with service:
            until("the term", began.is_set)
        self.assertEqual(self.ends("a"), ["released"])

    def test_short_waits_end_at_a_stop(self):
        service, began = self.new_service(), threading.Event()

        @service.leader("a")
        def work(guard):
            began.set()
            while not guard.lost(timeout=0.1):
                pass

        with service:
            until("the term", began.is_set)
        self.assertEqual(self.ends("a"), ["released"])

    def test_callback_is_forgotten_with_its_call(self):
        service, calls, callbacks = self.new_service(), [], []

        def work(guard):
            guard.on_stop(lambda: callbacks.append(None))
            calls.append(len(guard._inner._grant.listeners))

        service.leader("leader", every=0)(work)
        service.shards("pool", count=1, every=0)(work)
        with service:
            until("many calls", lambda: len(calls) > 200)
        self.assertEqual(callbacks, [])
        self.assertLess(max(calls), 10)

    def test_lock_ends_at_its_max_time(self):
        service = self.new_service()

        def stream():
            with service.lock("a", timeout=5, ttl=2, max_time=1) as guard:
                yield guard

        with self.assertLogs("tenure") as logs:
            guard = next(abandoned := stream())
            until("the end", lambda: self.ends("a"))
        self.assertRegex(logs.output[0], r"timed_out: .*test_service_stops.py:\d+")
        self.assertRaises(tenure.LeaseLost, guard.ensure_held)
        self.assertRaises(tenure.LeaseLost, next, abandoned)

    def test_long_hold_is_logged_with_its_place(self):
        self.enterContext(mock.patch("tenure.service.lock.LONG_HOLD_SECONDS", 0.1))
        with self.assertLogs("tenure") as logs, self.new_service().lock("a", timeout=5):
            until("the warning", lambda: logs.output)
        self.assertRegex(logs.output[0], r"test_service_stops.py:\d+.*max_time")

    def test_block_fails_only_if_it_has_seen_a_stop(self):
        service = self.new_service()
        with self.assertLogs("tenure"):
            with self.assertRaises(tenure.LeaseLost), service.lock("a", timeout=5, ttl=6) as guard:
                self.revoke(guard)
                with ThreadPoolExecutor(1) as pool:
                    pool.submit(until, "the stop", lambda: not guard.is_held())
            with service.lock("b", timeout=5, ttl=6) as guard:
                self.revoke(guard)
                until("the notice", lambda: guard.ending)

    def test_lock_may_not_have_the_name_of_a_shard(self):
        service = self.new_service()
        service.shards("orders", count=4)(print)
        self.assertRaisesRegex(ValueError, "name of a shard", service.lock, "orders", 3, timeout=0)
        with service.lock("order", 3, timeout=5) as guard:
            self.assertEqual(guard.name, self.lease("order/3"))

    def test_thread_that_inherits_its_context_is_outside_the_lock(self):
        arguments = ("-X", "thread_inherit_context=1", "-c", INHERITED, self.name)
        ran = run_program(*arguments, TENURE_ENDPOINTS=self.server.address)
        self.assertEqual(ran, (0, "still_held\n"))


class Async(ServiceTest):
    def setUp(self):
        self.began = threading.Event()

    def outlast_the_cancellation(self, guard, revokes=False):
        self.began.set()
        if revokes:
            self.revoke(guard)
        until("the stop", lambda: not guard.is_held())
        time.sleep(0.3)
        self.was_held = self.is_held("a")

    def test_block_is_cancelled_and_keeps_its_lease_for_its_threads(self):
        service = self.new_service()

        async def main():
            with self.assertRaises(tenure.LeaseLost):
                async with service.lock("a", timeout=5, ttl=9) as guard:
                    await asyncio.to_thread(self.outlast_the_cancellation, guard, revokes=True)
                    self.fail("the block has continued")
            return asyncio.current_task().cancelling(), self.was_held

        with self.assertLogs("tenure"):
            self.assertEqual(asyncio.run(main()), (0, True))

    def test_lock_keeps_the_programs_executor(self):
        service = self.new_service()

        async def main():
            asyncio.get_running_loop().set_default_executor(ThreadPoolExecutor(1, "own"))
            async with service.lock("a", timeout=5):
                return await asyncio.to_thread(lambda: threading.current_thread().name)

        self.assertEqual(asyncio.run(main()), "own_0")

    def test_leader_keeps_its_lease_for_its_threads(self):
        service = self.new_service()

        @service.leader("a")
        async def work(guard):
            await asyncio.to_thread(self.outlast_the_cancellation, guard)

        with service:
            until("the term", self.began.is_set)
        self.assertTrue(self.was_held)
        self.assertEqual(self.ends("a"), ["released"])
