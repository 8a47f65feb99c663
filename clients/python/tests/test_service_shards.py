"""The shards of a service. tests/conformance and tests/system/shards cover the sessions' call."""

import asyncio
import threading
import time
from unittest import mock

from services import ServiceTest, until, wait_for

import tenure


class Shards(ServiceTest):
    def test_call_finishes_before_its_shard_moves(self):
        owners, running, faults = {}, set(), []
        services = [self.new_service(), self.new_service()]
        for service in services:

            @service.shards("a", count=4, every=0)
            def work(shard, own=service):
                if shard.slot in running:
                    faults.append("two owners")
                running.add(shard.slot)
                try:
                    shard.sleep(0.3)
                except tenure.sync.Cancelled:
                    faults.append("cancelled")
                    raise
                owners[shard.slot] = own
                running.remove(shard.slot)

        first, second = services
        first.start()
        until("all shards", lambda: len(owners) == 4)
        second.start()
        until("even shares", lambda: list(owners.values()).count(second) == 2)
        first.stop()
        until("one owner", lambda: set(owners.values()) == {second})
        second.stop()
        self.assertEqual(faults, [])
        self.assertEqual([self.is_held(f"a/{slot}") for slot in range(4)], [False] * 4)

    def test_calls_share_a_few_threads_and_a_starved_one_is_logged(self):
        self.enterContext(mock.patch("tenure.sync.call_pool.QUEUE_SECONDS", 0.2))
        service, threads, slots = self.new_service(), set(), set()

        @service.shards("a", count=12, every=0, threads=2)
        def work(shard):
            threads.add(threading.current_thread())
            slots.add(shard.slot)
            time.sleep(0.1)

        with self.assertLogs("tenure") as logs, service:
            until("all shards", lambda: len(slots) == 12 and logs.output)
        self.assertEqual(len(threads), 2)
        self.assertIn("raise `threads`", logs.output[0])
        until("the threads' end", lambda: not any(one.is_alive() for one in threads))

    def test_loss_cancels_a_call_at_once_and_only_that_one(self):
        service, guards, cancelled = self.new_service(), [], []

        @service.shards("a", count=2, every=1)
        async def work(shard):
            guards.append(shard)
            try:
                await asyncio.Future()
            finally:
                cancelled.append(shard)

        with self.assertLogs("tenure"), service:
            until("both shards", lambda: len(guards) == 2)
            self.revoke(guards[0], now=True)
            until("a new term", lambda: len(guards) == 3)
            self.assertEqual(cancelled, guards[:1])

    def test_failure_shows_in_the_value_until_a_call_returns(self):
        service, is_fixed = self.new_service(), threading.Event()

        @service.shards("a", count=1, every=0.01, restart_after=0)
        def work(_):
            if not is_fixed.is_set():
                raise KeyError("secret")

        def value():
            held = service.session.get(self.lease("a/0")).held
            return held and held.value

        with self.assertLogs("tenure"), service:
            self.assertEqual(until("the value", value), "failing: KeyError")
            is_fixed.set()
            until("the recovery", lambda: not value())
            self.assertTrue(service.health().healthy)
        self.assertEqual(self.ends("a/0"), ["released"])

    def test_work_that_releases_its_shard_or_cancels_its_task_pauses_first(self):
        async def release(shard):
            await shard.release()

        async def cancel(_):
            asyncio.current_task().cancel()
            await asyncio.Future()

        async def gaps(end):
            starts = []

            async def work(shard):
                starts.append(time.monotonic())
                await end(shard)

            async with tenure.connect(self.server.address) as session:
                call = session.shards(self.lease(end.__name__), work, count=1, restart_after=0.5)
                worker = asyncio.create_task(call)
                await asyncio.to_thread(until, "two starts", lambda: starts[1:] or worker.done())
            await worker
            return starts[1] - starts[0]

        for end in (release, cancel):
            with self.assertLogs("tenure"):
                self.assertGreaterEqual(asyncio.run(gaps(end)), 0.49)

    def test_work_that_outlasts_the_stop_keeps_its_shard(self):
        service, began, may_end = self.new_service(), [], threading.Event()
        self.addCleanup(may_end.set)

        @service.shards("a", count=2, ttl=3)
        def work(shard):
            began.append(shard)
            return may_end.wait() if shard.slot else wait_for(may_end, shard)

        with service:
            until("both shards", lambda: len(began) == 2)
        time.sleep(4)
        self.assertEqual([self.is_held("a/0"), self.is_held("a/1")], [False, True])
        may_end.set()
        until("the release", lambda: self.ends("a/1") == ["released"])
