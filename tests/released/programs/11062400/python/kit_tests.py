"""Tests written with the Python test kit of release 11062400. Never change them."""

import asyncio
import contextlib
import json
import sys
import urllib.request

import pytest
import tenure.sync
from tenure.testing import FakeGuard, FakeGuards, FakeSyncGuard, FakeSyncGuards, Server

TTL = 120


def extend_over_http(server: Server, guard: tenure.Guard, instance: int) -> None:
    """Fails unless this instance holds the grant."""
    body = {"name": guard.name, "token": str(guard.token), "instance": str(instance)}
    url, headers = f"http://{server.endpoint}/v1/extend", {"content-type": "application/json"}
    request = urllib.request.Request(url, json.dumps(body).encode(), headers)
    with urllib.request.urlopen(request) as response:
        assert json.load(response)["token"] == str(guard.token)


def test_session_instance_holds_the_leases(tenure_server: Server) -> None:
    async def main() -> None:
        async with tenure_server.connect() as session:
            guard = await session.hold("read-afterwards", ttl=TTL)
            extend_over_http(tenure_server, guard, session.instance)
        async with tenure.connect() as session:
            instance = session.instance
            for guard in (await session.hold("a", ttl=TTL), await session.claim("b", ttl=TTL)):
                extend_over_http(tenure_server, guard, instance)
            assert session.instance == instance

    asyncio.run(main())


def test_fixture_sets_the_environment(tenure_server: Server) -> None:
    with tenure.sync.connect() as session:
        guard = session.hold("a", ttl=TTL)
        tenure_server.lose("a")
        lost = guard.lost()
        assert lost and lost.why == "revoked"


def test_server_without_the_fixture() -> None:
    with Server() as server:
        guard = server.session.hold("a", ttl=TTL, namespace="n")
        server.stop()
        server.resume()
        server.session.revoke("a", guard.token, namespace="n")
        assert guard.wait_ending() and guard.is_held()
        server.lose("a", namespace="n")
        with pytest.raises(LookupError):
            server.lose("a", namespace="n")


def test_async_fakes() -> None:
    async def main() -> None:
        fake = FakeGuard(name="a", token=7, holder="h", namespace="n", slot=0, occurrence="v1")
        group: tenure.Guards = FakeGuards(fake, FakeGuard())
        await fake.set_value("1")
        fake.revoke(reason="maintenance")
        assert (await group.wait_ending()).reason == "maintenance"
        assert (fake.value, fake.token, fake.occurrence, fake.is_held()) == ("1", 7, "v1", True)
        fake.lose(why="expired")
        assert not group.is_held()

    asyncio.run(main())


def test_sync_fakes() -> None:
    fake = FakeSyncGuard(name="a", token=7, holder="h", namespace="n", slot=0, occurrence="v1")
    group: tenure.sync.Guards = FakeSyncGuards(fake, FakeSyncGuard())
    fake.set_value("1")
    fake.revoke(reason="maintenance")
    assert group.wait_ending()
    assert (fake.value, fake.token, fake.occurrence, fake.is_held()) == ("1", 7, "v1", True)
    fake.lose(why="expired")
    assert not group.is_held()


if __name__ == "__main__":
    with contextlib.redirect_stdout(sys.stderr):
        assert pytest.main([__file__, "-p", "tenure.testing", "-p", "no:cacheprovider"]) == 0
    print("passed")
