"""Without `--dev`, a server needs authentication, and permission to create a cluster."""

import contextlib
import shutil
from pathlib import Path

import pytest
from rig import TENURE_BIN, Member, Postgres, Process, new_folder, run_tenure, until

OPEN = "--insecure-no-authentication"
#: A valid value of `auth.first_token`.
FIRST_TOKEN = {"TENURE_AUTH_FIRST_TOKEN": f"{'7' * 16}-{'ab' * 32}-admin"}

stores = pytest.mark.parametrize("on_postgres", [False, True], ids=["raft", "postgres"])


def refusal(
    stack: contextlib.ExitStack, folder: Path, *words: str, variables: dict[str, str] | None = None
) -> str:
    """The output of a server that must exit before it listens."""
    process = Process(stack, folder / "refused.log")
    process.log.write_text("")
    process.spawn([TENURE_BIN, *words], variables or {})
    until("an exit", lambda: not process.is_running or "listening on" in process.log.read_text())
    assert "listening on" not in process.log.read_text()
    assert process.stop() != 0
    return process.log.read_text()


SERVE = ("serve", "--listen=127.0.0.1:0", "--allow-volatile-data")


@stores
def test_lost_data_does_not_become_a_new_cluster(
    stack: contextlib.ExitStack, on_postgres: bool
) -> None:
    folder = new_folder(stack, in_memory=True)
    database = Postgres(stack) if on_postgres else None
    flags = [OPEN, f"--store={database.url}" if database else "--data=data"]
    member = Member(stack, folder, flags, first_start=True)
    member.restart()
    token = member.ask("/v1/claim", {"name": "a", "holder": "first", "ttl_ms": 600_000})["token"]
    member.restart()
    assert member.ask("/v1/leases/default/a")["held"]["token"] == token
    member.stop()
    assert "Remove --first-start" in refusal(stack, folder, *SERVE, *flags, "--first-start")

    if database:
        database.query("DROP SCHEMA tenure CASCADE")
    else:
        shutil.rmtree(folder / "data")
    assert "once with --first-start" in refusal(stack, folder, *SERVE, *flags)
    assert not (folder / "data").exists()
    assert not (database and database.query("SELECT to_regnamespace('tenure')"))


@stores
def test_server_needs_authentication(stack: contextlib.ExitStack, on_postgres: bool) -> None:
    folder = new_folder(stack, in_memory=True)
    store = f"--store={Postgres(stack).url}" if on_postgres else "--data=data"
    assert OPEN in refusal(stack, folder, *SERVE, store, "--first-start")
    member = Member(stack, folder, [store], first_start=True, variables=FIRST_TOKEN).start()
    assert member.http("GET", "/v1/backup")[0] == 401


def test_peer_port_needs_authentication(stack: contextlib.ExitStack) -> None:
    folder = new_folder(stack, in_memory=True)
    flags = ("--data=data", "--first-start", "--peer-listen=127.0.0.1:0")
    assert "peer.tls.cert" in refusal(stack, folder, *SERVE, *flags, variables=FIRST_TOKEN)
    assert not (folder / "data").exists()


def test_password_is_refused_on_the_command_line(stack: contextlib.ExitStack) -> None:
    url = Postgres(stack).url.replace("@", ":hunter2@")
    message = refusal(stack, new_folder(stack), *SERVE, OPEN, "--first-start", f"--store={url}")
    assert "TENURE_STORE_URL" in message
    assert "hunter" not in message


def test_key_that_every_user_can_read_is_refused(stack: contextlib.ExitStack) -> None:
    folder = new_folder(stack, in_memory=True)
    run_tenure("init", cwd=folder)
    (folder / "tenure/node/server.key").chmod(0o644)
    flags = ["--config=tenure/tenure.toml", "--peer-listen=127.0.0.1:0"]
    # The folders still protect the key.
    Member(stack, folder, flags).start().stop()
    for path in (folder, folder / "tenure", folder / "tenure/node"):
        path.chmod(0o755)
    assert "tls.key" in refusal(stack, folder, *SERVE, *flags)
    assert "tls.key" in refusal(stack, folder, "config", "check", "tenure/tenure.toml")


def test_refused_first_start_leaves_no_schema(stack: contextlib.ExitStack) -> None:
    database = Postgres(stack, flags=["--fsync=off"])
    flags = (OPEN, "--first-start", f"--store={database.url}")
    assert "fsync = off" in refusal(stack, new_folder(stack), *SERVE, *flags)
    assert not database.query("SELECT to_regnamespace('tenure')")


@pytest.mark.namespaces
def test_test_server_serves_other_machines_only_with_a_flag(stack: contextlib.ExitStack) -> None:
    folder = new_folder(stack)
    words = ("test-server", "--listen=0.0.0.0:0")
    assert "--insecure-plain-listener" in refusal(stack, folder, *words)
    server = Process(stack, folder / "server.log")
    server.spawn([TENURE_BIN, *words, "--insecure-plain-listener"], {"TMPDIR": str(folder)})
    server.wait_until(lambda output: "listening on 0.0.0.0:" in output)
