"""Runs a real server (TENURE_BIN) on a free port, and holders as separate processes."""

import asyncio
import contextlib
import http.client
import json
import os
import pathlib
import signal
import subprocess
import sys
import tempfile
import time
import unittest
import urllib.parse
from collections.abc import Callable
from typing import Any, TypeVar

import tenure

Found = TypeVar("Found")
HERE = pathlib.Path(__file__).parent


def initialized(folder: pathlib.Path, *flags: str) -> None:
    """Runs `tenure init`."""
    command = [os.environ["TENURE_BIN"], "init", str(folder), *flags]
    subprocess.run(command, check=True, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)


class Server:
    def __init__(self, stack: contextlib.ExitStack, secured: bool = False) -> None:
        self.folder = pathlib.Path(stack.enter_context(tempfile.TemporaryDirectory()))
        self.process: subprocess.Popen[str] | None = None
        self.secured = secured
        stack.callback(self.kill)
        self.listen = "127.0.0.1:0"
        if secured:
            initialized(self.folder / "tenure", "--listen", self.listen)
        self.start()

    def path(self, name: str) -> str:
        """A file that init made."""
        return str(self.folder / "tenure" / name)

    def start(self) -> None:
        """Starts it, on the port that it had before if any, and waits until it serves."""
        command = [os.environ["TENURE_BIN"], "serve", "--listen", self.listen]
        command += (
            ["--config", self.path("tenure.toml"), "--allow-volatile-data"]
            if self.secured
            else ["--dev", "--data", str(self.folder / "data")]
        )
        with open(self.folder / "stderr", "ab") as stderr:
            self.process = subprocess.Popen(
                command, stdout=subprocess.PIPE, stderr=stderr, text=True
            )
        assert self.process.stdout is not None
        line = self.process.stdout.readline()
        assert line.startswith("listening on "), f"{line!r}: {(self.folder / 'stderr').read_text()}"
        self.listen = line.split()[-1]

    def wait_for_queue(self, name: str, waiters: int = 1) -> None:
        """Blocks until the lease has exactly this number of waiters."""
        query = urllib.parse.urlencode({"name": name})

        def total() -> object:
            with contextlib.closing(http.client.HTTPConnection(self.listen)) as connection:
                connection.request("GET", f"/v1/queue?{query}")
                return json.load(connection.getresponse()).get("total")

        wait_until(lambda: total() == waiters)

    def kill(self) -> None:
        """Kills the server with SIGKILL."""
        if self.process is not None:
            self.process.kill()
            self.process.wait()
            if self.process.stdout is not None:
                self.process.stdout.close()
            self.process = None


class Holder:
    """A process of holder.py, and what it logged."""

    def __init__(
        self, stack: contextlib.ExitStack, server: Server, mode: str, holder: str, ttl: float = 15.0
    ) -> None:
        self.log = server.folder / f"{holder}.log"
        self.log.touch()
        command = [
            sys.executable,
            str(HERE / "holder.py"),
            server.listen,
            mode,
            holder,
            str(ttl),
            str(self.log),
        ]
        self.process = subprocess.Popen(command, env=os.environ | {"PYTHONPATH": str(HERE.parent)})
        stack.callback(self.end)

    def lines(self) -> list[tuple[Any, ...]]:
        """Each whole line that was logged: a word, and numbers."""
        text = self.log.read_text()
        lines = [line.split() for line in text[: text.rfind("\n") + 1].splitlines()]
        return [
            (line[0], *(int(one) if one.isdecimal() else one for one in line[1:])) for line in lines
        ]

    def signal(self, number: int) -> None:
        self.process.send_signal(number)

    def end(self) -> None:
        if self.process.poll() is None:
            # SIGKILL also ends a stopped process.
            self.signal(signal.SIGKILL)
        self.process.wait()


async def until(what: Callable[[], Found], seconds: float = 20.0) -> Found:
    """Polls `what` until it returns a true value, and returns that. Fails after `seconds`."""
    async with asyncio.timeout(seconds):
        while not (found := what()):
            await asyncio.sleep(0.005)
        return found


def wait_until(condition: Callable[[], object], seconds: float = 30.0) -> None:
    """The blocking form of `until`."""
    deadline = time.monotonic() + seconds
    while not condition():
        assert time.monotonic() < deadline, f"the condition was false for {seconds} s"
        time.sleep(0.02)


def run_program(*arguments: str | pathlib.Path, **variables: str) -> tuple[int, str]:
    """Runs Python with the package on its path. Returns the exit code, and stdout with stderr."""
    ran = subprocess.run(
        [sys.executable, *arguments],
        env=os.environ | {"PYTHONPATH": str(HERE.parent)} | variables,
        stdout=subprocess.PIPE,
        stderr=subprocess.STDOUT,
        text=True,
        timeout=120,
    )
    return ran.returncode, ran.stdout


class FreshServerTest(unittest.IsolatedAsyncioTestCase):
    """Tests that each get a new server."""

    def setUp(self) -> None:
        self.stack = contextlib.ExitStack()
        self.addCleanup(self.stack.close)
        self.server = Server(self.stack)

    async def asyncSetUp(self) -> None:
        # Debug mode would warn about the slow start of a server.
        asyncio.get_running_loop().set_debug(False)


class ServerTest(unittest.TestCase):
    """Tests that share a server. Each uses only leases that start with `self.name`."""

    server: Server

    @classmethod
    def setUpClass(cls) -> None:
        cls.server = Server(cls.enterClassContext(contextlib.ExitStack()))

    @property
    def name(self) -> str:
        return self.id().rpartition(".")[2]


class SessionTest(ServerTest, unittest.IsolatedAsyncioTestCase):
    """Tests with two asyncio sessions."""

    async def asyncSetUp(self) -> None:
        asyncio.get_running_loop().set_debug(False)
        self.session = await self.enterAsyncContext(session(self.server))
        self.other = await self.enterAsyncContext(session(self.server))

    async def queued(self, name: str, waiters: int = 1) -> None:
        await asyncio.to_thread(self.server.wait_for_queue, name, waiters)

    async def revoke(self, guard: tenure.Guard) -> None:
        await self.other.revoke(guard.name, guard.token, now=True)


def session(server: Server) -> tenure.Session:
    return tenure.connect(server.listen)
