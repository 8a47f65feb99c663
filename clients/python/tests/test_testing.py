"""The test kit, `tenure.testing`."""

import asyncio
import os
import pathlib
import re
import tempfile
import unittest
from datetime import UTC, datetime, timedelta
from unittest import mock

from member import Member
from server import HERE, run_program

import tenure
from tenure import testing
from tenure.configuration import kit

MODULE_LEVEL = """
import asyncio, freezegun, pytest, tenure
blocking, session = tenure.sync.connect(), tenure.connect()
blocking.count()

@pytest.mark.parametrize("repeat", range(2))
def test_job(tenure_server, repeat):
    async def run():
        await (await session.once_for("async", "1")).done()

    with freezegun.freeze_time("2020-01-02 12:00"):
        blocking.once_for("sync", "1").done()
        assert blocking.hold("left").lost(timeout=0.01) is None
        asyncio.run(run())
    for name in ("sync", "async"):
        assert tenure_server.session.get(f"{name}/for/1").cooldown
"""


class Kit(unittest.IsolatedAsyncioTestCase):
    async def test_lose_stop_and_resume(self) -> None:
        with testing.Server() as server:
            async with server.connect() as session:
                self.assertRaises(LookupError, server.lose, "a")
                guard = await session.hold("a", ttl=300)
                server.lose("a")
                self.assertEqual((await asyncio.wait_for(guard.lost(), 30)).why, "revoked")
                server.stop()
                with self.assertRaises(tenure.Unknown):
                    await session.claim("b", within=0.1)
                server.resume()
                await session.hold("a")
            server.stop()
        with self.assertRaises(ConnectionRefusedError):
            await asyncio.open_connection(*server.endpoint.split(":"))

    def test_wrong_binary_is_reported(self) -> None:
        with mock.patch.dict(os.environ, TENURE_BIN="/none"):
            self.assertRaisesRegex(FileNotFoundError, "TENURE_BIN", testing.Server)
        with mock.patch.dict(os.environ, TENURE_BIN="false"):
            self.assertRaisesRegex(RuntimeError, "did not start", testing.Server)
        foreign = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory())) / "tenure"
        foreign.touch(0o755)
        with mock.patch.dict(os.environ, TENURE_BIN=str(foreign)):
            self.assertRaisesRegex(OSError, "TENURE_BIN .* this platform", testing.Server)

    def test_fixture_unsets_the_certificates(self) -> None:
        file = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory())) / "test_open.py"
        file.write_text("import tenure\ndef test_open(tenure_server): tenure.open()\n")
        arguments = ("-m", "pytest", "-p", "tenure.testing", file)
        code, output = run_program(*arguments, TENURE_CA="ca.crt", TENURE_ACCESS_FILE="none.json")
        self.assertEqual(code, 0, output)

    async def test_module_level_sessions_follow_the_fixture_under_freezegun(self) -> None:
        file = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory())) / "test_job.py"
        file.write_text(MODULE_LEVEL)
        with testing.Server() as real:
            arguments = ("-m", "pytest", "-p", "tenure.testing", file)
            code, output = run_program(*arguments, TENURE_ENDPOINTS=real.endpoint)
            self.assertEqual(code, 0, output)
            async with real.connect() as session:
                self.assertEqual(await session.list(), [])

    async def test_two_servers_need_a_choice(self) -> None:
        real = await self.enterAsyncContext(Member())
        self.enterContext(mock.patch.dict(os.environ, TENURE_ENDPOINTS=real.address))
        session = tenure.open()
        with testing.Server() as first, testing.Server():
            with self.assertRaisesRegex(ValueError, "TENURE_ENDPOINTS"):
                await session.claim("a")
            os.environ["TENURE_ENDPOINTS"] = first.endpoint
            async with session, first.connect() as direct:
                await direct.check("a", (await session.claim("a")).token)

    async def test_local_proxy_that_the_test_names_is_used(self) -> None:
        proxy = await self.enterAsyncContext(Member())
        with (
            testing.Server() as server,
            mock.patch.dict(os.environ, TENURE_ENDPOINTS=proxy.address),
        ):
            server.stop()
            # Only the proxy can respond.
            async with tenure.connect():
                pass
            server.resume()
            os.environ["TENURE_ENDPOINTS"] = "127.0.0.1:7400"
            self.assertIsNotNone(kit.replacement(["127.0.0.1:7400"], []))

    def test_example_of_the_manual_passes(self) -> None:
        manual = (HERE.parents[2] / "docs/reference/python.md").read_text()
        found = re.search(r"## Test your program.*?```python\n(.*?)```", manual, re.DOTALL)
        assert found is not None
        file = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory())) / "test_example.py"
        file.write_text(found[1])
        plugins = ("--disable-plugin-autoload", "-p", "tenure.testing")
        code, output = run_program("-m", "pytest", *plugins, file)
        self.assertEqual(code, 0, output)

    async def test_fake_guards(self) -> None:
        guard = testing.FakeGuard("a", 7)
        await guard.set_value("v")
        guard.revoke("move")
        self.assertEqual(((await guard.wait_ending()).reason, guard.value), ("move", "v"))
        with self.assertRaises(tenure.LeaseLost):
            async with testing.FakeGuards(guard, testing.FakeGuard("b")) as guards:
                asyncio.get_running_loop().call_soon(guard.lose)
                await guards.run(asyncio.sleep(60))
        self.assertEqual((await guards["b"].lost()).why, "released")


class SyncFakes(unittest.TestCase):
    def test_fake_stands_for_a_shard_and_a_run(self) -> None:
        def describe(shard: tenure.sync.Shard, run: tenure.sync.ScheduledRun) -> object:
            return shard.slot + 1, run.scheduled_at.year, run.occurrence

        self.addCleanup(testing.fakes._runner.cache_clear)
        guard = testing.FakeSyncGuard(slot=3, scheduled_at=datetime(2030, 1, 2, 3, tzinfo=UTC))
        self.addCleanup(guard._runner.close)
        self.assertEqual(describe(guard, guard), (4, 2030, "2030-01-02T03:00"))

    def test_fake_guards(self) -> None:
        # The fakes' thread would stay, and other tests expect that no session is open.
        self.addCleanup(testing.fakes._runner.cache_clear)
        guard = testing.FakeSyncGuard("a", 7)
        self.addCleanup(guard._runner.close)
        self.assertIsNone(guard.wait_ending(timedelta(0)))
        guard.revoke("move")
        self.assertEqual((guard.wait_ending(), guard.is_held()), (guard.ending, True))

        def work() -> None:
            guard.lose()
            guard.sleep(60)

        with self.assertRaises(tenure.LeaseLost):
            with testing.FakeSyncGuards(guard, testing.FakeSyncGuard("b")) as guards:
                guards.run(work)
        self.assertFalse(guards["b"].is_held())
