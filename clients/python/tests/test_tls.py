"""TLS and authentication against a real server that `tenure init` has set up."""

import asyncio
import contextlib
import json
import os
import pathlib
import shutil
import ssl
import threading
import unittest
from unittest import mock

from rig import run_tenure
from server import Server

import tenure


class TlsServer(unittest.IsolatedAsyncioTestCase):
    def setUp(self) -> None:
        self.stack = contextlib.ExitStack()
        self.addCleanup(self.stack.close)
        self.server = Server(self.stack, secured=True)
        self.endpoint = "https://localhost:" + self.server.address.rpartition(":")[2]
        self.files = {
            "ca": "ca/client.crt",
            "cert": "operator/admin.crt",
            "key": "operator/admin.key",
        }
        self.files = {name: self.server.path(file) for name, file in self.files.items()}

    async def asyncSetUp(self) -> None:
        # Debug mode would warn about the slow start of a server.
        asyncio.get_running_loop().set_debug(False)

    async def refused(self, words: str, endpoint: str | None = None, **files: str) -> None:
        tls = tenure.tls.context(**files)
        with self.assertRaisesRegex(tenure.Unavailable, words):
            async with tenure.connect(endpoint or self.endpoint, tls=tls):
                pass

    async def test_certificates_are_read_from_the_environment(self) -> None:
        variables = {f"TENURE_{name.upper()}": path for name, path in self.files.items()}
        with mock.patch.dict(os.environ, variables):
            connected = tenure.connect(self.endpoint)
        async with connected as session:
            async with await session.claim("db/primary", holder="me") as guard:
                self.assertTrue(guard.is_held())

    async def test_an_operator_claims_by_a_token(self) -> None:
        with open(self.server.path("operator/admin.token"), encoding="utf-8") as file:
            token = file.read()
        tls = tenure.tls.context(ca=self.files["ca"])
        async with tenure.connect(self.endpoint, tls=tls, token=token) as session:
            async with await session.claim("db/secondary", holder="me") as guard:
                self.assertTrue(guard.is_held())
        named = {"TENURE_TOKEN_FILE": self.server.path("operator/admin.token")}
        with mock.patch.dict(os.environ, named):
            connected = tenure.connect(self.endpoint, tls=tls)
        async with connected as session:
            self.assertEqual(await session.count(), 0)
        with self.assertRaisesRegex(ValueError, "tenure token create"):
            tenure.connect(self.endpoint, tls=tls, token="Bearer 41")

    async def test_unit_may_not_claim_the_lease_of_another_application(self) -> None:
        environment = {f"TENURE_{name.upper()}": path for name, path in self.files.items()}
        words = ["token", "create", "mysql/0", "--role", "unit", "--namespace", "default"]
        token = run_tenure(*words, "--endpoints", self.endpoint, env=environment)
        tls = tenure.tls.context(ca=self.files["ca"])
        async with tenure.connect(self.endpoint, tls=tls, token=token) as session:
            with self.assertRaises(tenure.Refused) as caught:
                await session.hold("postgresql", holder="mysql/0")
            self.assertEqual(caught.exception.code, "forbidden")

    async def test_custom_context_is_used(self) -> None:
        own = ssl.create_default_context(cafile=self.files["ca"])
        own.load_cert_chain(self.files["cert"], self.files["key"])
        async with tenure.connect(self.endpoint, tls=own) as session:
            self.assertEqual(await session.count(), 0)

    async def test_a_renewed_certificate_is_read_before_the_next_link(self) -> None:
        run_tenure("init", "bob", "--from", "tenure", "--operator", "bob", cwd=self.server.folder)
        own = {end: self.server.path(f"own.{end}") for end in ("crt", "key")}
        for end, path in own.items():
            shutil.copy(self.server.path(f"operator/admin.{end}"), path)
        tls = tenure.tls.context(ca=self.files["ca"], cert=own["crt"], key=own["key"])
        async with tenure.connect(self.endpoint, tls=tls) as session:
            async with await session.claim("db/first", holder="me"):
                pass
            self.assertEqual(await asyncio.wait_for(self.claimant("db/first"), 20), "admin")
            # The new certificate is unusable without its key, so the old context stays in use.
            os.replace(self.server.path("../bob/operator/bob.crt"), own["crt"])
            with self.assertLogs("tenure", "WARNING") as said:
                self.assertIs(tenure.configuration.tls.renewed(tls), tls)
                self.assertIs(tenure.configuration.tls.renewed(tls), tls)
            self.assertEqual(len(said.output), 1, "the warning is logged once")
            os.replace(self.server.path("../bob/operator/bob.key"), own["key"])
            self.server.kill()
            self.server.start()
            async with await session.claim("db/second", holder="me"):
                pass
        self.assertEqual(await asyncio.wait_for(self.claimant("db/second"), 20), "bob")

    async def claimant(self, name: str) -> str:
        """Waits for a claim in the audit log, which the server writes in the background."""
        while True:
            with open(self.server.path("audit.jsonl"), encoding="utf-8") as file:
                lines = [json.loads(line) for line in file if line.endswith("\n")]
            for line in lines:
                if line.get("verb") == "claim" and line["name"] == name:
                    return str(line["who"])
            await asyncio.sleep(0.01)

    async def test_hung_file_does_not_prevent_a_connection(self) -> None:
        own = {end: self.server.path(f"hung.{end}") for end in ("crt", "key")}
        for end, path in own.items():
            shutil.copy(self.server.path(f"operator/admin.{end}"), path)
        tls = tenure.tls.context(ca=self.files["ca"], cert=own["crt"], key=own["key"])
        with open(own["crt"], encoding="utf-8") as file:
            pem = file.read()
        # Opening a FIFO for reading blocks until there is a writer.
        os.remove(own["crt"])
        os.mkfifo(own["crt"])
        async with tenure.connect(self.endpoint, tls=tls) as session:
            self.server.kill()
            self.server.start()
            self.assertEqual(await session.count(), 0)
        # Only one reload is running, so one writer is enough.
        await asyncio.to_thread(pathlib.Path(own["crt"]).write_text, pem)
        while any(one.name == "tenure-certificates" for one in threading.enumerate()):
            await asyncio.sleep(0.01)

    async def test_authentication_failures_name_the_cause(self) -> None:
        ca = self.files["ca"]
        await self.refused("HTTP 401", ca=ca)
        stranger = self.server.path("node/peer.crt")
        await self.refused(
            "does not know the CA", ca=ca, cert=stranger, key=self.server.path("node/peer.key")
        )
        await self.refused(
            "certificate is invalid", **self.files | {"ca": self.server.path("ca/peer.crt")}
        )
        with self.assertRaisesRegex(tenure.Unavailable, "HTTP 400|speaks TLS"):
            async with tenure.connect(self.endpoint.removeprefix("https://")):
                pass

    async def test_tls_to_a_plain_port_is_diagnosed(self) -> None:
        plain = Server(self.stack)
        await self.refused("does not speak TLS", endpoint=f"https://{plain.address}", **self.files)


class Files(unittest.TestCase):
    def test_errors_name_the_missing_or_invalid_setting(self) -> None:
        with mock.patch.dict(os.environ, clear=True):
            for words, files in [
                ("needs the cluster's CA.*TENURE_CA", {}),
                ("`ca` must be a file's path", {"ca": "/none"}),
                ("goes with its key", {"ca": "/none", "cert": "/none"}),
            ]:
                with self.assertRaisesRegex(ValueError, words):
                    tenure.tls.context(**files)
            with self.assertRaisesRegex(ValueError, "needs the cluster's CA"):
                tenure.connect("https://localhost:1")
