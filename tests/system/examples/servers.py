"""Real servers on loopback, each with a temporary folder. They end with their `ExitStack`."""

import contextlib
import http.client
import itertools
import json
import os
import signal
import socket
import subprocess
import tempfile
import time
from collections.abc import Callable
from pathlib import Path
from typing import Any, TypeVar

ROOT = Path(__file__).resolve().parents[2]
NOBODY = 65534
WAIT_SECONDS_MAX = 90

#: Records every change of the counter, and the highest token at that time.
AUDIT = """
CREATE TABLE writes (token bigint);
CREATE FUNCTION audit() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN
  INSERT INTO writes VALUES ((SELECT token FROM tenure.fences));
  RETURN new;
END $$;
CREATE TRIGGER audit AFTER UPDATE ON counter FOR EACH ROW EXECUTE FUNCTION audit();
"""

Found = TypeVar("Found")


def wait_for(what: str, probe: Callable[[], Found | None]) -> Found:
    """Polls until `probe` returns a true value, and returns that value."""
    deadline = time.monotonic() + WAIT_SECONDS_MAX
    while not (found := probe()):
        if time.monotonic() > deadline:
            raise TimeoutError(f"waited {WAIT_SECONDS_MAX} s for {what}")
        time.sleep(0.1)
    return found


def new_folder(stack: contextlib.ExitStack) -> Path:
    return Path(stack.enter_context(tempfile.TemporaryDirectory(prefix="tenure-jobs-")))


def free_port() -> int:
    with socket.create_server(("127.0.0.1", 0)) as listener:
        return int(listener.getsockname()[1])


def start_server(
    stack: contextlib.ExitStack,
    command: list[str],
    folder: Path,
    is_ready: Callable[[str], object],
    *,
    user: int | None = None,
    stop: signal.Signals = signal.SIGKILL,
) -> Path:
    """Starts a server, and waits until `is_ready` accepts its log. Returns the log's path."""
    log = folder / "log"
    with log.open("ab") as output:
        process = subprocess.Popen(command, cwd=folder, stdout=output, stderr=output, user=user)
    stack.callback(process.wait)
    stack.callback(process.send_signal, stop)
    wait_for(command[0], lambda: is_ready(log.read_text()) or process.poll() is not None)
    if process.poll() is not None:
        raise RuntimeError(f"{command[0]} did not start: {log.read_text()}")
    return log


class Tenure:
    def __init__(self, stack: contextlib.ExitStack) -> None:
        command = [
            os.environ["TENURE_BIN"],
            "serve",
            "--dev",
            "--data=data",
            "--listen=127.0.0.1:0",
        ]
        ready = "listening on "
        log = start_server(stack, command, new_folder(stack), lambda text: ready in text)
        self.address = log.read_text().partition(ready)[2].split()[0]

    def token(self, lease: str) -> int | None:
        """The token of the lease's current grant."""
        held = self._get(f"/v1/leases/default/{lease}").get("held")
        return int(held["token"]) if held else None

    def ends(self, lease: str) -> dict[int, str]:
        """Why each earlier grant of the lease ended, by token."""
        ends = self._get(f"/v1/history?name={lease}&limit=1000")["ends"]
        return {int(entry["end"]["token"]): entry["end"]["why"] for entry in ends}

    def _get(self, path: str) -> Any:
        def attempt() -> Any:
            with contextlib.closing(http.client.HTTPConnection(self.address)) as connection:
                connection.request("GET", path)
                response = connection.getresponse()
                return json.load(response) if response.status == 200 else None

        return wait_for(path, attempt)


class Postgres:
    def __init__(self, stack: contextlib.ExitStack) -> None:
        programs = max(Path("/usr/lib/postgresql").glob("*/bin/initdb")).parent
        folder = new_folder(stack)
        # PostgreSQL refuses to run as root.
        user = NOBODY if os.getuid() == 0 else None
        os.chown(folder, user or -1, -1)
        init = [
            f"{programs}/initdb",
            "--no-sync",
            "--no-locale",
            "-A",
            "trust",
            "-U",
            "app",
            "data",
        ]
        subprocess.run(init, cwd=folder, user=user, check=True, stdout=subprocess.DEVNULL)
        self.port = free_port()
        command = [f"{programs}/postgres", "-D", "data", "-F", "-k", "", "--log_line_prefix=%d "]
        command += ["-h", "127.0.0.1", "-p", str(self.port)]
        self.log = start_server(
            stack, command, folder, lambda text: "ready to" in text, user=user, stop=signal.SIGQUIT
        )
        self._numbers = itertools.count()

    def new_counter(self) -> "Database":
        """A new database with the fence, examples/counter.sql and the audit trigger."""
        database = Database(self, f"counter{next(self._numbers)}")
        Database(self, "postgres").query(f"CREATE DATABASE {database.name}")
        fence = subprocess.check_output(
            [os.environ["TENURE_BIN"], "sql", "--fence-only"], text=True
        )
        database.query(fence + (ROOT / "examples/counter.sql").read_text() + AUDIT)
        return database


class Database:
    def __init__(self, server: Postgres, name: str) -> None:
        self.name, self._server = name, server
        self.url = f"postgres://app@127.0.0.1:{server.port}/{name}?sslmode=disable"

    def query(self, sql: str) -> str:
        command = ["psql", "-XqAt", "--set=ON_ERROR_STOP=1", self.url]
        return subprocess.check_output(command, input=sql, text=True).strip()

    def lost_updates(self) -> int:
        """The number of increments that were committed, but are missing from the counter."""
        return int(self.query("SELECT (SELECT count(*) FROM writes) - value FROM counter"))

    def has_rejected(self, token: int | None) -> bool:
        return f"{self.name} ERROR:  token {token} of" in self._server.log.read_text()
