"""Common mistakes raise an error that names the remedy."""

import asyncio

from server import ServerTest

import tenure


class WrongUse(ServerTest):
    def setUp(self) -> None:
        self.session = self.enterContext(tenure.sync.connect(self.server.address))

    def test_released_guard_starts_no_block(self) -> None:
        guard = self.session.hold(self.name, holder="h")
        guard.release()
        with self.assertRaises(tenure.LeaseLost), guard:
            self.fail("the block ran without the lease")

    def test_asyncio_guard_starts_no_second_block(self) -> None:
        async def main() -> None:
            async with tenure.connect(self.server.address) as session:
                async with await session.hold(self.name, holder="h") as guard:
                    pass
                with self.assertRaises(tenure.LeaseLost):
                    async with guard:
                        self.fail("the block ran without the lease")

        asyncio.run(main())

    def test_coroutine_that_never_ran_does_not_count_as_done(self) -> None:
        with self.assertRaisesRegex(TypeError, "asyncio.run"):
            with self.session.once_for(self.name, "1", holder="h") as guard:
                _ = guard.run(lambda: asyncio.sleep(0))
        self.assertTrue(self.session.once_for(self.name, "1", holder="h").is_held())

    def test_timeout_of_lost_must_be_a_number(self) -> None:
        guard = self.session.hold(self.name, holder="h")
        self.assertRaisesRegex(TypeError, "timeout", guard.lost, "1s")
        self.assertIsNone(guard.lost(-1))

    def test_list_of_names_points_to_hold_all(self) -> None:
        self.assertRaisesRegex(TypeError, "hold_all", self.session.hold, ["a", "b"], holder="h")
