"""The test kit with TENURE_TEST_SERVER."""

import contextlib
import http.server
import re
import threading
from pathlib import Path

import pytest
import rig
from server import run_program

import tenure
from tenure import testing

MODULE_LEVEL = """
import asyncio, os, pytest, tenure
blocking, session, named = tenure.sync.connect(), tenure.connect(), tenure.sync.open(namespace="n")
election = blocking.election("leader")
blocking.count()

@pytest.mark.parametrize("repeat", range(2))
def test_job(tenure_server, repeat):
    async def run():
        await (await session.once_for("job", "key")).done()

    asyncio.run(run())
    assert tenure_server.session.get("job/for/key").cooldown
    assert election.campaign(timeout=10).token == election.leader().token
    assert blocking.namespace == election.namespace == tenure_server.namespace
    assert os.environ["TENURE_NAMESPACE"] == tenure_server.namespace
    assert named.get("job").namespace == "n"
    with tenure.sync.connect() as program:
        assert program.get("leader").held

def test_afterwards():
    assert blocking.namespace == "prod" and not blocking.history()
"""


@pytest.fixture
def shared(stack: contextlib.ExitStack, monkeypatch: pytest.MonkeyPatch) -> str:
    endpoint = rig.Tenure(stack).endpoints
    monkeypatch.setenv("TENURE_TEST_SERVER", f" ws://{endpoint}/ ")
    monkeypatch.setenv("TENURE_BIN", "/none")
    return endpoint


def test_each_server_has_its_own_namespace(shared: str) -> None:
    with testing.Server() as first:
        assert first.endpoint == shared
        assert re.fullmatch("test-[0-9a-f]{16}", first.namespace)
        guard = first.session.claim("job")
        with testing.Server() as second:
            second.session.claim("job")
            second.lose("job")
            assert not second.session.get("job").held
            with pytest.raises(RuntimeError, match="unset TENURE_TEST_SERVER"):
                second.stop()
            second.resume()
        first.session.check("job", guard.token)


@pytest.mark.parametrize("shell_has_it", [False, True])
def test_module_level_sessions_use_the_tests_namespace(
    stack: contextlib.ExitStack, shared: str, tmp_path: Path, shell_has_it: bool
) -> None:
    shell = shared if shell_has_it else rig.Tenure(stack).endpoints
    (tmp_path / "test_job.py").write_text(MODULE_LEVEL)
    arguments = ("-m", "pytest", "--disable-plugin-autoload", "-p", "tenure.testing", tmp_path)
    code, output = run_program(*arguments, TENURE_ENDPOINTS=shell, TENURE_NAMESPACE="prod")
    assert code == 0, output


def test_two_namespaces_need_a_choice(shared: str, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("TENURE_ENDPOINTS", shared)
    with tenure.sync.open() as session, testing.Server(), testing.Server() as second:
        with pytest.raises(ValueError, match="TENURE_NAMESPACE"):
            session.get("job")
        monkeypatch.setenv("TENURE_NAMESPACE", second.namespace)
        assert session.get("job").namespace == second.namespace


def test_unusable_value_is_reported(
    stack: contextlib.ExitStack, monkeypatch: pytest.MonkeyPatch
) -> None:
    closed = rig.reserve_address(stack)
    for value, message in {
        f"http://{closed}": f"is 'http://{closed}', but",
        f"https://{closed}": "must be one",
        f"{closed},{closed}": "must be one",
        f"me:secret@{closed}": "must be one HOST:PORT without TLS or credentials, or unset$",
    }.items():
        monkeypatch.setenv("TENURE_TEST_SERVER", value)
        with pytest.raises((ValueError, ConnectionError), match=f"TENURE_TEST_SERVER {message}"):
            testing.Server()


@pytest.mark.parametrize("body", [b'{"detail": "Not Found"}', b'{"error": "Not Found"}', b"null"])
def test_another_service_is_reported(monkeypatch: pytest.MonkeyPatch, body: bytes) -> None:
    class Handler(http.server.BaseHTTPRequestHandler):
        def do_GET(self) -> None:
            self.wfile.write(b"HTTP/1.0 404 Not Found\r\n\r\n" + body)

    with http.server.HTTPServer(("127.0.0.1", 0), Handler) as other:
        threading.Thread(target=other.handle_request, daemon=True).start()
        monkeypatch.setenv("TENURE_TEST_SERVER", f"127.0.0.1:{other.server_port}")
        with pytest.raises(ConnectionError, match=r"TENURE_TEST_SERVER is .* not from Tenure"):
            testing.Server().close()


def test_blank_value_starts_a_server(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("TENURE_TEST_SERVER", " ")
    with testing.Server() as server:
        assert server.namespace == "default"
