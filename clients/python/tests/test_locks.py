"""Cooldowns, pools, several leases and values, against a real server."""

import asyncio
import itertools

from rig import run_tenure
from server import SessionTest, until

import tenure

DAY = 86_400


class Cooldowns(SessionTest):
    async def test_namespace_limits_the_cooldown(self) -> None:
        limit = ["namespace", "set", "short", "--release-cooldown-max", "1h", "--patience", "60s"]
        await asyncio.to_thread(run_tenure, *limit, "--endpoints", self.server.address)
        guard = await self.session.hold(self.name, ttl=600, namespace="short")
        with self.assertRaises(tenure.BadCall):
            await guard.release(cooldown=DAY)
        guard = await self.other.hold(self.name, namespace="short", timeout=60)
        await guard.release(cooldown=3_600)


class Pools(SessionTest):
    async def test_one_session_fills_the_pool_and_a_waiter_gets_the_freed_slot(self) -> None:
        guards = [
            await self.session.hold(self.name, slots=3, holder="h", timeout=0) for _ in range(3)
        ]
        self.assertEqual([guard.slot for guard in guards], [0, 1, 2])
        with self.assertRaises(tenure.Refused) as caught:
            await self.session.hold(self.name, slots=3, holder="h", timeout=0)
        self.assertEqual(caught.exception.code, "still_held")
        waiter = asyncio.create_task(self.session.hold(self.name, slots=3, holder="h", value="v"))
        await guards[1].release()
        guard = await waiter
        held = (await self.other.get(f"{self.name}/1")).held
        self.assertEqual(held and (held.token, held.value), (guard.token, "v"))

    async def test_queue_shows_the_pool_and_waiting_times(self) -> None:
        guard = await self.session.hold(self.name, slots=1, holder="a")
        waiter = asyncio.create_task(self.other.hold(self.name, slots=1, holder="b"))
        async with asyncio.timeout(30):
            while not ((pool := (await self.session.queue(self.name)).pool) and pool.waiters):
                await asyncio.sleep(0.01)
        [held], [first] = pool.held, pool.waiters
        self.assertEqual((held.slot, held.holder, held.token), (0, "a", guard.token))
        self.assertEqual((pool.slots, pool.total, first.holder, first.exact), (1, 1, "b", True))
        self.assertIsInstance(first.waited_ms, int)
        self.assertIsNone((await self.session.queue(guard.name)).pool)
        waiter.cancel()

    async def test_different_size_gets_no_slot(self) -> None:
        await self.other.hold(self.name, slots=2, holder="old")
        with self.assertRaisesRegex(tenure.Refused, "pool of 2"):
            await self.session.hold(self.name, slots=3, holder="new", timeout=0)

    async def test_nested_hold_is_refused_only_if_the_caller_has_all_slots(self) -> None:
        async with await self.session.hold(self.name, slots=2, holder="h") as outer:
            self.assertIs(
                await self.session.hold(self.name, slots=2, holder="h", reuse=True), outer
            )
            async with await self.session.hold(self.name, slots=2, holder="h"):
                with self.assertRaises(tenure.NestedHold):
                    await self.session.hold(self.name, slots=2, holder="h", timeout=5)
        self.assertFalse(outer.is_held())


class Several(SessionTest):
    def setUp(self) -> None:
        self.a, self.b, self.c = (f"{self.name}/{letter}" for letter in "abc")

    async def test_opposite_orders_neither_deadlock_nor_overlap(self) -> None:
        busy: set[str] = set()

        async def transfer(names: tuple[str, ...]) -> None:
            async with await self.session.hold_all(names, holder="h", timeout=60) as guards:
                self.assertFalse(busy & set(names))
                busy.update(names)
                for name in names:
                    await self.other.check(name, guards[name].token)
                busy.difference_update(names)

        await asyncio.gather(*map(transfer, itertools.permutations([self.a, self.b, self.c], 2)))
        self.assertEqual(await self.other.count(prefix=self.name), 0)

    async def test_refusal_and_timeout_leave_nothing_held(self) -> None:
        await self.other.hold(self.b, holder="other")
        with self.assertRaises(tenure.Refused) as caught:
            await self.session.claim_all([self.a, self.b], holder="h")
        self.assertEqual(caught.exception.problem["name"], self.b)
        self.assertEqual(await self.other.history(self.a), [])
        with self.assertRaises(tenure.Refused) as caught:
            await self.session.hold_all([self.a, self.b], holder="h", timeout=0.3)
        self.assertEqual(caught.exception.code, "still_held")
        self.assertIsNone((await self.other.get(self.a)).held)

    async def test_loss_while_waiting_starts_again(self) -> None:
        blocker = await self.other.hold(self.b, holder="other")
        waiter = asyncio.create_task(self.session.hold_all([self.b, self.a], holder="h", ttl=3))
        await self.queued(self.b)
        token = (await self.other.get(self.a))["held"]["token"]
        async with await self.other.watch(name=self.a) as events, asyncio.timeout(30):
            await self.other.revoke(self.a, token, now=True)
            self.assertEqual([(await anext(events)).what for _ in range(2)], ["ended", "granted"])
        await blocker.release()
        self.assertGreater((await waiter)[self.a].token, token)

    async def test_loss_of_one_cancels_the_work_and_releases_the_rest(self) -> None:
        with self.assertRaises(tenure.LeaseLost) as caught:
            async with await self.session.hold_all([self.a, self.b], holder="h", ttl=3) as guards:
                with self.assertRaises(tenure.NestedHold):
                    await self.session.hold_all([self.b, self.c], holder="h", timeout=5)
                async with await self.session.hold(self.a, holder="h", reuse=True) as inner:
                    self.assertIs(inner, guards[self.a])
                await self.revoke(guards[self.b])
                await asyncio.wait_for(guards.run(asyncio.Event().wait), 30)
        self.assertEqual(caught.exception.name, self.b)
        self.assertEqual(await self.other.count(prefix=self.name), 0)


class Values(SessionTest):
    async def test_new_value_keeps_the_grant_and_never_takes_the_lease(self) -> None:
        guard = await self.session.hold(self.name, holder="h", value="phase 1")
        await until(lambda: guard.held_for() > 0.2)
        await guard.set_value("phase 2")
        with self.assertRaises(tenure.BadCall):
            await guard.set_value("x" * 2_000)
        held = (await self.other.get(self.name)).held
        assert held is not None
        self.assertEqual((held.token, held.value), (guard.token, "phase 2"))
        self.assertGreater(held.held_for_ms or 0, 100)
        await self.revoke(guard)
        with self.assertRaises(tenure.LeaseLost):
            await guard.set_value("phase 3")
        self.assertIsNone((await self.other.get(self.name)).held)

    async def test_wrong_arguments_are_named(self) -> None:
        for argument, call in (
            ("slots", self.session.hold("a", holder="h", slots=0)),
            ("slots", self.session.hold("a", holder="h", slots=True)),
            ("names", self.session.hold_all("ab", holder="h")),
            ("names", self.session.hold_all([], holder="h")),
            ("names", self.session.hold_all(map(str, range(17)), holder="h")),
            ("names", self.session.hold_all(["\u00fc", "u\u0308"], holder="h")),
        ):
            with self.assertRaisesRegex((TypeError, ValueError), f"^{argument} "):
                await call
