"""Users' tests of a service."""

import pathlib
import tempfile
import unittest

from server import run_program

TESTS = """
import asyncio, threading, pytest, tenure
from concurrent.futures import ThreadPoolExecutor

service = tenure.Service("billing", endpoints="production.invalid:7400", namespace="prod")
calls = []
service.leader("outbox", every=0.01)(calls.append)

@service.job("report", cron="17 4 9 7 *", zone="UTC")
def report(guard):
    with service.lock("reports", timeout=0):
        calls.append(guard.occurrence)

@service.job("async", cron="17 4 9 7 *", zone="UTC")
async def fails(guard):
    calls.append(asyncio.get_running_loop())
    raise KeyError

service.job("wrong", cron="0 25 * * *", zone="UTC")(print)

def charge():
    try:
        with service.lock("account", 1, timeout=0.05) as guard:
            return guard.token
    except tenure.Busy:
        return "busy"

@pytest.fixture(autouse=True)
def forget_calls(without_tenure_server):
    calls.clear()

@pytest.mark.parametrize("repeat", range(2))
def test_fire_starts_only_its_job(tenure_server, repeat):
    run = tenure_server.fire("billing/report")
    assert (run.state, calls) == ("succeeded", [run.key])
    with tenure_server.session.hold("billing/account/1", namespace="prod"):
        assert charge() == "busy"

def test_fire_in_a_started_service(tenure_server):
    service.start()  # The fixture stops it.
    assert tenure_server.fire("billing/report").state == "succeeded"

def test_fire_on_the_tests_loop(tenure_server):
    async def main():
        assert (await tenure_server.fire_async("billing/async")).reason == "KeyError"
        assert calls == [asyncio.get_running_loop()]
    asyncio.run(main())

def test_fire_names_the_cause(tenure_server):
    with pytest.raises(TimeoutError, match="billing/report"):
        tenure_server.fire("report", timeout=0.1)
    with pytest.raises(tenure.BadCall, match="25"):
        tenure_server.fire("billing/wrong")

def test_locks_need_no_server():
    async def charge_async():
        async with service, service.lock("account", 1, timeout=0) as guard:
            assert await asyncio.get_running_loop().run_in_executor(None, charge) == "busy"
            return guard.token

    with service, service.lock("account", 1, timeout=0) as guard, ThreadPoolExecutor() as pool:
        assert pool.submit(charge).result() == "busy"
        pytest.raises(tenure.NestedHold, charge)
        assert not any("billing" in thread.name for thread in threading.enumerate())
    assert guard.token < asyncio.run(charge_async()) < charge()
    assert service.health().healthy and not calls
"""


class Kit(unittest.TestCase):
    def test_users_tests_pass(self):
        with tempfile.TemporaryDirectory() as folder:
            (file := pathlib.Path(folder, "test_billing.py")).write_text(TESTS)
            options = [
                "--disable-plugin-autoload",
                "-p",
                "tenure.testing",
                "-p",
                "no:cacheprovider",
            ]
            code, output = run_program("-m", "pytest", *options, f"--rootdir={folder}", file)
        self.assertEqual(code, 0, output)
        self.assertIn("6 passed", output)
