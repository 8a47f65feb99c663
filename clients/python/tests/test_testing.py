"""The test kit, `tenure.testing`."""

import asyncio
import os
import pathlib
import re
import tempfile
import time
import unittest
from datetime import timedelta
from unittest import mock

from server import HERE, run_program

import tenure
from tenure import testing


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

    def test_fixture_unsets_the_certificates(self) -> None:
        file = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory())) / "test_open.py"
        file.write_text("import tenure\ndef test_open(tenure_server): tenure.open()\n")
        code, output = run_program("-m", "pytest", "-p", "tenure.testing", file, TENURE_CA="ca.crt")
        self.assertEqual(code, 0, output)

    def test_example_of_the_manual_passes(self) -> None:
        manual = (HERE.parents[2] / "docs/python.md").read_text()
        found = re.search(r"## Test your program.*?```python\n(.*?)```", manual, re.DOTALL)
        assert found is not None
        file = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory())) / "test_example.py"
        file.write_text(found[1])
        code, output = run_program("-m", "pytest", "-p", "tenure.testing", file)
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
            time.sleep(60)

        with self.assertRaises(tenure.LeaseLost):
            with testing.FakeSyncGuards(guard, testing.FakeSyncGuard("b")) as guards:
                guards.run(work)
        self.assertFalse(guards["b"].is_held())
