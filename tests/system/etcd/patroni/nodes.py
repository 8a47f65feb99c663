"""One unchanged Patroni with its PostgreSQL, on loopback."""

import contextlib
import importlib.metadata
import os
import shutil
import signal
import subprocess
import sys
from typing import Any

import yaml
from packaging.requirements import Requirement
from rig import WAIT_SECONDS_MAX, new_folder, request, reserve_address
from rig.postgres import USER, programs

#: DCS_URL would override Patroni's file.
VARIABLES = {
    name: value for name, value in os.environ.items() if not name.startswith(("DCS_URL", "PYTHON"))
}


def files_of(requirement: Requirement) -> set[importlib.metadata.PackagePath]:
    """The installed files of a package and of its dependencies, without their scripts."""
    package = importlib.metadata.distribution(requirement.name)
    files = {file for file in package.files or () if ".." not in file.parts}
    for needed in map(Requirement, package.requires or ()):
        if not needed.marker or needed.marker.evaluate({"extra": "".join(requirement.extras)}):
            files |= files_of(needed)
    return files


def install(stack: contextlib.ExitStack) -> list[str]:
    """The command that runs Patroni as the same user as PostgreSQL."""
    if USER is None:
        return [sys.executable, "-m", "patroni"]
    # That user may have no access to this environment, or to the Python that made it.
    folder = new_folder(stack)
    os.chown(folder, USER, -1)
    # psycopg's binary package would fit only one version of Python. With Debian's older Python,
    # psycopg also needs typing-extensions.
    for name in ("patroni[etcd3]", "psycopg", "typing-extensions"):
        for file in files_of(Requirement(name)):
            (folder / file).parent.mkdir(parents=True, exist_ok=True)
            shutil.copy(file.locate(), folder / file)
    variables = [f"PYTHONPATH={folder}", f"PYTHONPYCACHEPREFIX={folder}/bytecode"]
    # `-S` hides this machine's packages. python-etcd would use pyOpenSSL, even an incomplete one.
    return ["/usr/bin/env", *variables, "/usr/bin/python3", "-S", "-m", "patroni"]


class Node:
    """Patroni and PostgreSQL are killed when the stack closes."""

    def __init__(self, stack: contextlib.ExitStack, patroni: list[str], name: str) -> None:
        self.name = name
        self.folder = new_folder(stack)
        os.chown(self.folder, USER or -1, -1)
        self.file = self.folder / "patroni.yml"
        self.log = self.folder / "log"
        self._address = reserve_address(stack)
        self._api_address = reserve_address(stack)
        self.url = f"postgres://postgres@{self._address}/postgres?connect_timeout=2"
        self._patroni = patroni
        self._process: subprocess.Popen[bytes] | None = None
        stack.callback(self.crash)

    def configure(self, shared: dict[str, Any]) -> None:
        """Writes patroni.yml: the shared settings, and those that depend on the machine."""
        own = {
            "name": self.name,
            "restapi": {"listen": self._api_address, "connect_address": self._api_address},
            "watchdog": {"mode": "off"},
            "postgresql": {
                "listen": self._address,
                "connect_address": self._address,
                "bin_dir": str(programs()),
                "data_dir": str(self.folder / "data"),
                "pgpass": str(self.folder / "pgpass"),
                "authentication": {
                    "superuser": {"username": "postgres"},
                    "replication": {"username": "replicator"},
                },
                "pg_hba": [
                    f"host {kind} all 127.0.0.1/32 trust" for kind in ("all", "replication")
                ],
                "basebackup": {"checkpoint": "fast"},
                "parameters": {"unix_socket_directories": str(self.folder), "fsync": "off"},
            },
        }
        assert not own.keys() & shared.keys(), "the test must not override the page's settings"
        self.file.write_text(yaml.safe_dump(shared | own))

    def start(self) -> None:
        with self.log.open("ab") as log:
            self._process = subprocess.Popen(
                [*self._patroni, self.file],
                cwd=self.folder,
                env=VARIABLES | {"HOME": str(self.folder), "LC_ALL": "C.UTF-8"},
                user=USER,
                stdin=subprocess.DEVNULL,
                stdout=log,
                stderr=log,
                start_new_session=True,
            )

    def reload(self) -> None:
        assert self._process is not None
        self._process.send_signal(signal.SIGHUP)

    def stop(self) -> None:
        """Stops Patroni cleanly."""
        assert self._process is not None
        self._process.terminate()
        self._process.wait(WAIT_SECONDS_MAX)
        self._process = None

    def kill(self) -> None:
        """Kills Patroni and its tools. PostgreSQL has a session of its own, and keeps running."""
        if self._process is not None:
            with contextlib.suppress(ProcessLookupError):
                os.killpg(self._process.pid, signal.SIGKILL)
            self._process.wait()
            self._process = None

    def crash(self) -> None:
        """Kills Patroni, and ends PostgreSQL without a checkpoint."""
        self.kill()
        command = [f"{programs()}/pg_ctl", "stop", "--pgdata=data", "--mode=immediate"]
        # This fails if PostgreSQL is not running.
        subprocess.run(command, cwd=self.folder, user=USER, capture_output=True, check=False)

    def is_leader(self) -> bool:
        """Whether Patroni has the leader key, and PostgreSQL runs as the primary."""
        return self._get("/primary") is not None

    def status(self) -> Any:
        """Patroni's view of this node. It is empty while Patroni starts."""
        return self._get("/patroni") or {}

    def _get(self, path: str) -> Any:
        assert self._process is None or self._process.poll() is None, f"{self.name} has exited"
        status, body = request(self._api_address, "GET", path)
        return body if status == 200 else None
