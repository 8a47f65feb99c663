"""The locks of a service."""

import asyncio
import contextlib
import pickle
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from unittest import mock

import rig
from server import Server
from services import ServiceTest, until
from short_path import warm

import tenure


class Blocking(ServiceTest):
    def test_busy_lock_is_also_a_refusal(self):
        first, second = self.new_service(), self.new_service()
        with first.lock("page", "../x", timeout=5) as guard:
            self.assertEqual(guard.name, tenure.lease_name(self.name, "page", "../x"))
            for timeout in (0, 0.1):
                with self.assertRaises(tenure.Busy) as caught:
                    with second.lock("page", "../x", timeout=timeout):
                        self.fail("two holders")
                for error in (caught.exception, pickle.loads(pickle.dumps(caught.exception))):
                    self.assertIsInstance(error, tenure.NotAcquired)
                    self.assertIsInstance(error, tenure.Refused)
                    self.assertEqual(error.code, "still_held")
        with second.lock("page", "../x", timeout=0) as later:
            self.assertGreater(later.token, guard.token)

    def test_outage_is_not_acquired_and_not_busy(self):
        with contextlib.ExitStack() as stack:
            service = tenure.Service(endpoints=rig.reserve_address(stack))
            stack.callback(service.stop)
            with self.assertRaises(tenure.NotAcquired) as caught, service.lock("a", timeout=0):
                self.fail("no cluster has granted the lock")
        self.assertIsInstance(caught.exception, tenure.Unavailable)
        self.assertNotIsInstance(caught.exception, tenure.Busy)

    def test_refused_credential_is_logged(self):
        with contextlib.ExitStack() as stack:
            server = Server(stack, secured=True)
            tls = tenure.tls.context(ca=server.path("ca/client.crt"))
            service = tenure.Service(endpoints=f"https://{server.address}", tls=tls)
            stack.callback(service.stop)
            with self.assertLogs("tenure") as logs, self.assertRaises(tenure.NotAcquired) as caught:
                with service.lock("a", timeout=1):
                    self.fail("no credential was given")
        self.assertEqual(caught.exception.code, "unauthenticated")
        self.assertIn("the lock 'a' was refused: unauthenticated", "".join(logs.output))

    def test_errors_after_the_start_and_mistakes_are_no_not_acquired(self):
        service = self.new_service()
        with self.assertRaises(tenure.LeaseLost) as lost, service.lock("a", timeout=5) as guard:
            with self.assertRaises(tenure.NestedHold) as nested, service.lock("a", timeout=5):
                self.fail("two holders")
            self.revoke(guard, now=True)
        with self.assertRaises(tenure.BadCall) as wrong, service.lock("a", timeout=5, ttl=1e-3):
            self.fail("the ttl is too short")
        self.assertIn("take it only once", str(nested.exception))
        for caught in (lost, nested, wrong):
            self.assertNotIsInstance(caught.exception, tenure.NotAcquired)

    def test_lock_is_a_short_lock(self):
        service = self.new_service()
        service.session.count()

        def is_young():
            warm(service.session)
            with service.lock("a", timeout=5) as guard:
                return type(guard._inner._grant).__name__ == "YoungGrant"

        until("a short lock", is_young)

    def test_thread_of_a_pool_may_serve_others_before_the_release(self):
        service = self.new_service()

        async def request():  # As FastAPI runs a dependency.
            lock = service.lock("a", timeout=0)
            await asyncio.to_thread(lock.__enter__)
            return lock

        async def main():
            asyncio.get_running_loop().set_default_executor(ThreadPoolExecutor(1))
            lock = await request()
            with self.assertRaises(tenure.Busy):
                await request()
            await asyncio.to_thread(lock.__exit__, None, None, None)

        asyncio.run(main())
        self.assertEqual(self.ends("a"), ["released"])

    def test_stop_waits_for_open_locks_and_refuses_new_ones(self):
        service = self.new_service()

        def is_refused():
            try:
                with service.lock("new", timeout=5):
                    return False
            except tenure.NotAcquired as error:
                return "stopping" in str(error)

        with ThreadPoolExecutor(2) as threads:
            with service.lock("open", timeout=5) as guard:
                stopping = threads.submit(service.stop)
                until("a refusal", lambda: threads.submit(is_refused).result())
                with service.lock("inner", timeout=5):
                    time.sleep(3.5)  # Longer than a session's close would wait.
                self.assertTrue(guard.is_held())
            stopping.result()
        self.assertEqual(self.ends("open"), ["released"])
        self.assertFalse(is_refused())

    def test_waiter_does_not_start_during_a_stop(self):
        service, other = self.new_service(), self.new_service()

        def wait():
            with service.lock("a", timeout=30):
                pass

        with ThreadPoolExecutor(2) as threads, service.lock("open", timeout=5):
            with other.lock("a", timeout=5):
                waiter = threads.submit(wait)
                self.server.wait_for_queue(self.lease("a"))
                threads.submit(service.stop)
                until("the stop", lambda: service._locks().is_closed)
            self.assertIsInstance(waiter.exception(), tenure.NotAcquired)
            until("the release", lambda: not self.is_held("a"))

    def test_interruption_before_the_block_releases_the_lease(self):
        @contextlib.contextmanager
        def span(*_):
            yield
            raise KeyboardInterrupt

        service = self.new_service()
        with mock.patch("tenure.service.lock.span", span), self.assertRaises(KeyboardInterrupt):
            service.lock("a", timeout=5, ttl=300).__enter__()
        until("the release", lambda: self.ends("a") == ["released"])

    def test_wrong_use_says_what_to_write(self):
        service = self.new_service()
        self.assertRaisesRegex(TypeError, "timeout", service.lock, "a")
        self.assertRaisesRegex(TypeError, "give seconds", service.lock, "a", timeout=None)
        self.assertRaisesRegex(ValueError, "without /", tenure.Service, "a/b")
        with (lock := service.lock("a", timeout=5)):
            self.assertRaisesRegex(RuntimeError, "for each block", lock.__enter__)
        self.assertEqual(self.ends("a"), ["released"])

        async def block_the_loop():
            self.assertRaisesRegex(RuntimeError, "async with service", service.start)
            with self.assertRaisesRegex(RuntimeError, "async with"), service.lock("a", timeout=5):
                self.fail("the loop was blocked")

        asyncio.run(block_the_loop())


class Async(ServiceTest):
    def test_tasks_and_threads_take_turns(self):
        service, inside, tokens = self.new_service(), [], []

        def enter(guard):
            self.assertEqual(inside, [])
            inside.append(guard)
            tokens.append(guard.token)

        def in_thread():
            with service.lock("a", timeout=30) as guard:
                enter(guard)
                time.sleep(0.002)
                inside.clear()

        async def in_task():
            async with service.lock("a", timeout=30) as guard:
                enter(guard)
                await asyncio.sleep(0.002)
                inside.clear()

        async def main():
            threads = [asyncio.to_thread(in_thread) for _ in range(10)]
            await asyncio.gather(*threads, *(in_task() for _ in range(30)))

        asyncio.run(main())
        self.assertEqual(tokens, sorted(set(tokens)))
        self.assertEqual(len(tokens), 40)

    def test_blocked_loop_loses_no_lease(self):
        service = self.new_service()

        async def main():
            async with service.lock("a", timeout=5, ttl=2):
                time.sleep(4)

        asyncio.run(main())
        self.assertEqual(self.ends("a"), ["released"])

    def test_errors_are_those_of_a_blocking_lock(self):
        service, other = self.new_service(), self.new_service()

        async def main():
            with self.assertRaises(tenure.LeaseLost):
                async with service.lock("a", timeout=5) as guard:
                    with self.assertRaises(tenure.NestedHold):
                        await service.lock("a", timeout=5).__aenter__()
                    with self.assertRaises(tenure.Busy):
                        await other.lock("a", timeout=0).__aenter__()
                    self.revoke(guard, now=True)

        asyncio.run(main())

    def test_cancellation_at_any_step_leaves_no_lease(self):
        service = self.new_service()

        async def use():
            async with service.lock("a", timeout=30, ttl=300):
                await asyncio.sleep(0)

        async def main():
            await use()
            for step in range(100):
                task = asyncio.create_task(use())
                await asyncio.sleep(step / 10_000)
                task.cancel()
                if step % 2:
                    time.sleep(0.005)  # The grant arrives before the task learns of either.
                await asyncio.wait([task])
            await use()

        asyncio.run(main())
        until("the release", lambda: not self.is_held("a"))

    def test_cancelled_block_keeps_its_lease_for_its_thread(self):
        service, began, may_end = self.new_service(), threading.Event(), threading.Event()

        async def use():
            async with service.lock("a", timeout=5):
                await tenure.in_thread(lambda: began.set() or may_end.wait())()

        async def main():
            task = asyncio.create_task(use())
            await asyncio.to_thread(began.wait)
            task.cancel()
            await asyncio.wait([task], timeout=0.3)
            was_held = self.is_held("a")
            may_end.set()
            await asyncio.wait([task])
            return was_held

        self.assertTrue(asyncio.run(main()))
        self.assertEqual(self.ends("a"), ["released"])
