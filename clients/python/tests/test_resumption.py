"""TLS session resumption, judged by the metrics of a real server."""

import asyncio
import contextlib
import http.client
import multiprocessing
import os
import re
import shutil
import ssl
import time
import unittest
from unittest import mock

from server import Server, initialized

import tenure


class Resumption(unittest.IsolatedAsyncioTestCase):
    def setUp(self) -> None:
        self.server = Server(self.enterContext(contextlib.ExitStack()), secured=True)
        self.port = int(self.server.listen.rpartition(":")[2])
        self.install("ca/client.crt", "ca")
        self.install("operator/admin.crt", "crt")
        self.install("operator/admin.key", "key")
        self.tls = tenure.tls.context(*map(self.server.path, ("own.ca", "own.crt", "own.key")))

    async def asyncSetUp(self) -> None:
        asyncio.get_running_loop().set_debug(False)
        self.writers: list[asyncio.StreamWriter] = []
        self.forwards: list[asyncio.Task[None]] = []

    async def asyncTearDown(self) -> None:
        self.cut()
        await asyncio.gather(*self.forwards)

    def install(self, source: str, kind: str) -> None:
        shutil.copy(self.server.path(source), self.server.path("new"))
        os.replace(self.server.path("new"), self.server.path(f"own.{kind}"))

    def resumed(self) -> int:
        """The number of resumed handshakes."""
        tls = ssl.create_default_context(cafile=self.server.path("ca/client.crt"))
        tls.load_cert_chain(*(self.server.path(f"operator/admin.{end}") for end in ("crt", "key")))
        connection = http.client.HTTPSConnection("localhost", self.port, context=tls)
        with contextlib.closing(connection):
            connection.request("GET", "/metrics")
            metrics = connection.getresponse().read().decode()
        return int(re.findall(r'tenure_tls_handshakes_total\{kind="resumed"\} (\d+)', metrics)[0])

    async def relay(self, host: str) -> str:
        """Starts a TCP relay to the server, and returns its endpoint."""

        async def forward(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
            self.writers.append(writer)
            with contextlib.suppress(ConnectionError):
                while data := await reader.read(4096):
                    writer.write(data)
            writer.close()

        async def serve(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
            server = await asyncio.open_connection("127.0.0.1", self.port)
            for ends in ((reader, server[1]), (server[0], writer)):
                self.forwards.append(asyncio.create_task(forward(*ends)))

        listener = await asyncio.start_server(serve, host, 0)
        self.addCleanup(listener.close)
        return f"https://{host}:{listener.sockets[0].getsockname()[1]}"

    def cut(self) -> None:
        """Aborts the connections of all relays."""
        while self.writers:
            self.writers.pop().transport.abort()

    async def resumes(self, endpoint: str | None = None) -> bool:
        """Whether a new session resumes."""
        before = self.resumed()
        async with tenure.connect(endpoint or f"https://localhost:{self.port}", tls=self.tls):
            return self.resumed() > before

    async def test_reconnect_resumes_until_the_files_change(self) -> None:
        async with tenure.connect(await self.relay("127.0.0.1"), tls=self.tls) as session:

            async def reconnect_resumes() -> bool:
                before = self.resumed()
                self.cut()
                await session.count()
                return self.resumed() > before

            self.assertTrue(await reconnect_resumes())
            self.assertTrue(await reconnect_resumes())
            bob = self.server.folder / "bob"
            initialized(bob, "--from", self.server.path("."), "--operator", "bob")
            self.install("../bob/operator/bob.crt", "crt")
            self.install("../bob/operator/bob.key", "key")
            self.assertFalse(await reconnect_resumes())
            self.assertTrue(await reconnect_resumes())
        self.install("ca/peer.crt", "ca")
        with self.assertRaisesRegex(tenure.Unavailable, "certificate is invalid"):
            await self.resumes()

    async def test_session_resumes_only_at_hosts_that_the_certificate_names(self) -> None:
        self.assertFalse(await self.resumes())
        self.assertTrue(await self.resumes(f"https://127.0.0.1:{self.port}"))
        with self.assertRaisesRegex(tenure.Unavailable, "certificate is invalid"):
            await self.resumes(await self.relay("127.0.0.2"))

    async def test_forked_child_and_its_parent_both_resume(self) -> None:
        await self.resumes()

        def child() -> None:
            os._exit(0 if asyncio.run(self.resumes()) else 1)

        process = multiprocessing.get_context("fork").Process(target=child)
        process.start()
        process.join()
        self.assertEqual(process.exitcode, 0)
        self.assertTrue(await self.resumes())

    async def test_ticket_ends_after_a_day_or_with_a_change_of_the_context(self) -> None:
        await self.resumes()
        for hours, expected in ((23, True), (25, False)):
            with mock.patch("time.time", return_value=time.time() + hours * 3_600):
                self.assertEqual(await self.resumes(), expected)
        self.tls.load_cert_chain(self.server.path("own.crt"), self.server.path("own.key"))
        self.assertFalse(await self.resumes())
        self.tls.load_verify_locations(self.server.path("ca/peer.crt"))
        self.assertFalse(await self.resumes())
        self.assertTrue(await self.resumes())
