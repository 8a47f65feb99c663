"""Test cases with a real server, and holders as separate processes."""

import asyncio
import contextlib
import functools
import itertools
import os
import pathlib
import re
import signal
import subprocess
import sys
import unittest
import urllib.parse
from typing import Any

import rig

import tenure

HERE = pathlib.Path(__file__).parent
#: The limit is below the long TTLs of these tests, so that an expiry cannot satisfy a wait.
until = functools.partial(rig.eventually, seconds=20)


class Server(rig.Member):
    """A started member. With `secured`, it has the defaults of `tenure init`."""

    def __init__(self, stack: contextlib.ExitStack, secured: bool = False, **options: Any) -> None:
        flags = ["--config=tenure/tenure.toml"] if secured else ["--dev", "--data=data"]
        super().__init__(stack, rig.new_folder(stack, in_memory=True), flags, **options)
        if secured:
            rig.run_tenure("init", "--listen", self.address, cwd=self.folder)
        self.start()

    def path(self, name: str) -> str:
        """A file that init made."""
        return str(self.folder / "tenure" / name)

    def wait_for_queue(self, name: str, waiters: int = 1) -> None:
        """Blocks until the lease has exactly this number of waiters."""
        path = f"/v1/queue?{urllib.parse.urlencode({'name': name})}"
        rig.until(f"{waiters} waiters", lambda: self.ask(path)["total"] == waiters, seconds=30)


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
            server.address,
            mode,
            holder,
            str(ttl),
            str(self.log),
        ]
        self.process = subprocess.Popen(command)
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


def run_program(*arguments: str | pathlib.Path, **variables: str) -> tuple[int, str]:
    """Runs Python. Returns the exit code, and stdout with stderr."""
    ran = subprocess.run(
        [sys.executable, *arguments],
        env=os.environ | variables,
        stdout=subprocess.PIPE,
        stderr=subprocess.STDOUT,
        text=True,
        timeout=120,
    )
    return ran.returncode, ran.stdout


def without_loss(output: str) -> str:
    """Removes the one warning about a lost lease, which the session's thread writes at any time."""
    rest, count = re.subn(r"lease '\w+': token \d+ is (lost|ending): .*\n", "", output)
    assert count == 1, output
    return rest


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

    async def grants_directly(self) -> None:
        """Waits for the end of the new leader's grace, in which no acquire is direct."""
        async with asyncio.timeout(30):
            for number in itertools.count():
                pool = {"namespace": "default", "name": f"{self.name}/probe/{number}", "slots": 1}
                owner = {"holder": "probe", "instance": "1", "seq": "1", "ttl_ms": 1_000}
                if (await self.other._channel.ask("acquire", **pool, **owner))["confirmed"]:
                    return
                await asyncio.sleep(0.05)

    async def revoke(self, guard: tenure.Guard) -> None:
        await self.other.revoke(guard.name, guard.token, now=True)


def session(server: Server) -> tenure.Session:
    return tenure.connect(server.address)
