"""Tools for the tests of a program that uses Tenure.

    def test_worker_stops(tenure_server):
        guard = tenure_server.session.hold("job")
        tenure_server.lose("job")
        assert guard.lost().why == "revoked"

This package is also a pytest plugin, which an installed `tenure` registers by itself. It does not
need pytest.

Modules:
    server   a real server for one test
    process  starts a temporary one
    shared   names the one in TENURE_TEST_SERVER
    firing   runs a scheduled job now
    local    lets a service work without a server
    fakes    guards that need no server
"""

import importlib.util
from collections.abc import Iterator

from ..configuration import access, tls
from .fakes import FakeGuard, FakeGuards, FakeSyncGuard, FakeSyncGuards
from .firing import FiredRun
from .local import without_server
from .server import Server

__all__ = [
    "FakeGuard",
    "FakeGuards",
    "FakeSyncGuard",
    "FakeSyncGuards",
    "FiredRun",
    "Server",
    "without_server",
]

if importlib.util.find_spec("pytest"):
    import pytest

    @pytest.fixture
    def tenure_server(monkeypatch: pytest.MonkeyPatch) -> Iterator[Server]:
        """A new `Server`. During the test, `connect()` and `open()` use it by default."""
        with Server() as server:
            monkeypatch.setenv("TENURE_ENDPOINTS", server.endpoint)
            if server._kit.namespace:
                monkeypatch.setenv("TENURE_NAMESPACE", server.namespace)
            for name in (tls.CA, tls.CERT, tls.KEY, tls.CREDENTIAL, tls.TOKEN_FILE, tls.TOKEN):
                monkeypatch.delenv(name, raising=False)
            monkeypatch.delenv(access.VARIABLE, raising=False)
            yield server

    @pytest.fixture
    def without_tenure_server() -> Iterator[None]:
        """Each `Service` starts no leader or job, and has locks within this process. A test that
        also has `tenure_server` uses that server."""
        with without_server():
            yield
