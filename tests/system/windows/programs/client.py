"""The tests that the Windows build of pytest runs, with the installed client and its plugin."""

import asyncio
import importlib
import os
import pkgutil
import time

import freezegun
import pytest
import tenure
from tenure.testing import FakeGuard, FakeSyncGuard, Server

TTL_SECONDS = 6
module_level = tenure.sync.open()


def work(guard: tenure.sync.Guard) -> None:
    guard.sleep(60)
    pytest.fail("the work was not cancelled")


def test_every_module_loads() -> None:
    for module in pkgutil.walk_packages(tenure.__path__, "tenure."):
        importlib.import_module(module.name)
    assert os.name == "nt"


def test_lease_is_extended_lost_and_released(tenure_server: Server) -> None:
    with module_level.hold("kept", ttl=TTL_SECONDS) as kept:
        lost = module_level.hold("lost", ttl=TTL_SECONDS)
        tenure_server.lose("lost")
        with pytest.raises(tenure.LeaseLost):
            lost.run(work, lost)
        assert kept.lost(timeout=TTL_SECONDS) is None
        tenure_server.session.check("kept", kept.token)
    assert not tenure_server.session.get("kept").held


@pytest.mark.parametrize("loop", ["ProactorEventLoop", "SelectorEventLoop"])
def test_asyncio_with_tls_and_a_token_file(loop: str, caplog: pytest.LogCaptureFixture) -> None:
    async def main() -> None:
        async with tenure.connect() as session:
            async with session.hold(loop):
                assert (await session.get(loop)).held
            guard = await session.claim(loop, ttl=TTL_SECONDS)
            await session.revoke(loop, guard.token, now=True)
            with pytest.raises(tenure.LeaseLost):
                await guard.run(asyncio.sleep(60))

    with asyncio.Runner(loop_factory=getattr(asyncio, loop)) as runner:
        runner.run(main())
    assert "ERROR" not in caplog.text


def test_client_certificate(
    monkeypatch: pytest.MonkeyPatch, caplog: pytest.LogCaptureFixture
) -> None:
    monkeypatch.delenv("TENURE_TOKEN_FILE")
    tls = tenure.tls.context(cert=os.environ["CERT_FILE"], key=os.environ["KEY_FILE"])
    with tenure.sync.connect(tls=tls) as session:
        session.hold("certificate").release()
    assert not caplog.text


def test_clock_keeps_real_time_under_freezegun() -> None:
    clock = tenure.open().clock
    start = time.perf_counter_ns()
    with freezegun.freeze_time():
        before = clock.now()
        time.sleep(1)
        counted = clock.now() - before
    assert 0.98e9 < counted <= time.perf_counter_ns() - start


def test_job(tenure_server: Server) -> None:
    with freezegun.freeze_time("2020-01-02 12:00"), module_level.once_for("job", "2020-W01"):
        pass
    assert tenure_server.session.get("job/for/2020-W01").cooldown


def test_fakes() -> None:
    async def main() -> None:
        guard = FakeGuard("a")
        asyncio.get_running_loop().call_soon(guard.lose)
        await guard.run(asyncio.sleep(60))

    with pytest.raises(tenure.LeaseLost):
        asyncio.run(main())
    guard = FakeSyncGuard("a")
    guard.lose()
    assert not guard.is_held()


def test_kit_asks_for_a_shared_server(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.delenv("TENURE_TEST_SERVER")
    with pytest.raises(FileNotFoundError, match="container, and set TENURE_TEST_SERVER"):
        Server()
