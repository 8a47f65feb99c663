"""A temporary PostgreSQL server, which listens only on a Unix socket in its own folder."""

from __future__ import annotations

import contextlib
import os
import pathlib
import signal
import subprocess
import tempfile

from member import wait_until

NOBODY = 65534


class Postgres:
    """A running server. It stops when the stack closes."""

    def __init__(self, stack: contextlib.ExitStack) -> None:
        self._programs = max(pathlib.Path("/usr/lib/postgresql").glob("*/bin/initdb")).parent
        self._folder = stack.enter_context(tempfile.TemporaryDirectory())
        # PostgreSQL refuses to run as root.
        user = NOBODY if os.getuid() == 0 else None
        os.chown(self._folder, user or -1, -1)
        init = ["--no-sync", "--no-locale", "--encoding=UTF8", "--auth=trust", "--username=tenure"]
        subprocess.run(
            [self._programs / "initdb", *init, "data"],
            cwd=self._folder,
            user=user,
            check=True,
            stdout=subprocess.DEVNULL,
        )
        process = subprocess.Popen(
            [self._programs / "postgres", "-D", "data", "-F", "-h", "", "-k", self._folder],
            cwd=self._folder,
            user=user,
            stderr=subprocess.DEVNULL,
        )
        stack.callback(process.wait)
        stack.callback(process.send_signal, signal.SIGQUIT)
        self.url = f"postgres://tenure@/postgres?host={self._folder}"
        wait_until("PostgreSQL is ready", lambda: self._run("pg_isready").returncode == 0)

    def _run(self, program: str, *words: str) -> subprocess.CompletedProcess[str]:
        return subprocess.run(
            [self._programs / program, "--dbname", self.url, *words],
            capture_output=True,
            encoding="utf-8",
            check=False,
        )

    def run(self, program: str, *words: str) -> str:
        """Runs a client program, such as pg_dump, which must succeed. Returns its stdout."""
        done = self._run(program, *words)
        assert done.returncode == 0, f"{program} {words}: {done.stderr}"
        return done.stdout

    def rows(self, sql: str) -> list[str]:
        """The rows of a query, with `|` between the columns."""
        return self.run("psql", "-XqAt", "--set=ON_ERROR_STOP=1", "--command", sql).splitlines()
