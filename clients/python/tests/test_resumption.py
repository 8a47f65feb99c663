"""TLS session resumption, judged by the metrics of a real server."""

import asyncio
import contextlib
import multiprocessing
import os
import re
import shutil
import ssl
import time
import unittest
from unittest import mock

from rig import Relay, request, run_tenure
from server import Server

import tenure


class Resumption(unittest.IsolatedAsyncioTestCase):
    def setUp(self) -> None:
        self.server = Server(self.enterContext(contextlib.ExitStack()), secured=True)
        self.port = int(self.server.address.rpartition(":")[2])
        self.install("ca/client.crt", "ca")
        self.install("operator/admin.crt", "crt")
        self.install("operator/admin.key", "key")
        self.tls = tenure.tls.context(*map(self.server.path, ("own.ca", "own.crt", "own.key")))

    async def asyncSetUp(self) -> None:
        asyncio.get_running_loop().set_debug(False)

    def install(self, source: str, kind: str) -> None:
        shutil.copy(self.server.path(source), self.server.path("new"))
        os.replace(self.server.path("new"), self.server.path(f"own.{kind}"))

    def resumed(self) -> int:
        """The number of resumed handshakes."""
        tls = ssl.create_default_context(cafile=self.server.path("ca/client.crt"))
        tls.load_cert_chain(*(self.server.path(f"operator/admin.{end}") for end in ("crt", "key")))
        _, metrics = request(self.server.address, "GET", "/metrics", tls=tls)
        return int(re.findall(r'tenure_tls_handshakes_total\{kind="resumed"\} (\d+)', metrics)[0])

    async def relay(self, host: str) -> Relay:
        relay = Relay(host)
        self.addAsyncCleanup(relay.close)
        await relay.route(self.server.address)
        return relay

    async def resumes(self, endpoint: str | None = None) -> bool:
        """Whether a new session resumes."""
        before = self.resumed()
        async with tenure.connect(endpoint or f"https://localhost:{self.port}", tls=self.tls):
            return self.resumed() > before

    async def test_reconnect_resumes_until_the_files_change(self) -> None:
        relay = await self.relay("127.0.0.1")
        async with tenure.connect(f"https://{relay.address}", tls=self.tls) as session:

            async def reconnect_resumes() -> bool:
                before = self.resumed()
                await relay.route(self.server.address)  # Cuts the connection.
                await session.count()
                return self.resumed() > before

            self.assertTrue(await reconnect_resumes())
            self.assertTrue(await reconnect_resumes())
            bob = self.server.folder / "bob"
            run_tenure("init", bob, "--from", self.server.path("."), "--operator", "bob")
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
        relay = await self.relay("127.0.0.2")
        with self.assertRaisesRegex(tenure.Unavailable, "certificate is invalid"):
            await self.resumes(f"https://{relay.address}")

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
