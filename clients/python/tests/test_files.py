"""Certificates, keys and tokens as editors and secret stores save them."""

import os
import pathlib
import tempfile
import unittest
from collections.abc import Callable
from unittest import mock

from rig import run_tenure

import tenure

TOKEN = "tenure-token-00-11-22"


class Files(unittest.TestCase):
    folder: pathlib.Path
    files: dict[str, pathlib.Path]

    @classmethod
    def setUpClass(cls) -> None:
        folder = tempfile.TemporaryDirectory()
        cls.addClassCleanup(folder.cleanup)
        cls.folder = pathlib.Path(folder.name)
        run_tenure("init", cls.folder / "made")
        cls.files = {
            "ca": cls.folder / "made/ca/client.crt",
            "cert": cls.folder / "made/operator/admin.crt",
            "key": cls.folder / "made/operator/admin.key",
        }

    def saved(self, **changed: bytes) -> dict[str, str]:
        """Returns the paths of the three files. The arguments replace their contents."""
        paths = {name: str(path) for name, path in self.files.items()}
        for name, data in changed.items():
            file = self.folder / f"changed.{name}"
            file.write_bytes(data)
            file.chmod(0o600)
            paths[name] = str(file)
        return paths

    def test_any_usual_spelling_of_pem_is_read(self) -> None:
        spellings: dict[str, Callable[[str], bytes]] = {
            "byte-order mark": lambda text: b"\xef\xbb\xbf" + text.encode(),
            "utf-16": lambda text: text.encode("utf-16"),
            "crlf": lambda text: text.replace("\n", "\r\n").encode(),
            "one line": lambda text: text.replace("\n", "").encode(),
            "spaces": lambda text: text.replace("\n", " ").encode(),
            "escaped breaks": lambda text: text.replace("\n", "\\n").encode(),
        }
        for spelling, spell in spellings.items():
            with self.subTest(spelling):
                files = {name: spell(path.read_text()) for name, path in self.files.items()}
                tls = tenure.tls.context(**self.saved(**files))
                self.assertEqual(tls.cert_store_stats()["x509_ca"], 1)

    def test_every_ca_of_a_file_is_read(self) -> None:
        both = self.files["ca"].read_text() + (self.folder / "made/ca/peer.crt").read_text()
        tls = tenure.tls.context(ca=self.saved(ca=b"\xef\xbb\xbf" + both.encode())["ca"])
        self.assertEqual(tls.cert_store_stats()["x509_ca"], 2)

    def test_damaged_key_is_refused_with_the_cause_and_not_quoted(self) -> None:
        key = self.files["key"].read_text()
        secret = key.split("\n")[1]
        for cause, damaged in (
            ("is cut off", key[: len(key) // 2].encode()),
            ("is damaged", key.replace(secret[:3], "", 1).encode()),
            ("has no PEM block", secret.encode()),
            ("is not a text file", b"\xff" + key.encode()),
        ):
            with self.assertRaisesRegex(ValueError, cause) as caught:
                tenure.tls.context(**self.saved(key=damaged))
            seen: BaseException | None = caught.exception
            while seen is not None:
                self.assertNotIn(secret[8:24], f"{seen!r} {vars(seen)}")
                self.assertNotIsInstance(seen, UnicodeDecodeError)
                seen = seen.__cause__ or seen.__context__

    def test_warning_says_what_others_can_do_with_a_key(self) -> None:
        paths = self.saved(key=self.files["key"].read_bytes())
        for mode, verb in ((0o644, "read"), (0o620, "change"), (0o666, "change")):
            os.chmod(paths["key"], mode)
            with (
                mock.patch("tenure.configuration.pem._reported", set()),
                self.assertLogs("tenure") as logs,
            ):
                tenure.tls.context(**paths)
            self.assertIn(f"other users can {verb} ", logs.output[0])

    def test_token_is_read_from_any_text_file(self) -> None:
        for data in (f"\ufeff{TOKEN}\r\n".encode(), f"{TOKEN}\n".encode("utf-16"), TOKEN.encode()):
            named = {"TENURE_TOKEN_FILE": self.saved(token=data)["token"]}
            with mock.patch.dict(os.environ, named, clear=True):
                self.assertEqual(tenure.configuration.tls.token(), TOKEN)

    def test_credential_variable_takes_precedence(self) -> None:
        for variables, found in (
            ({"TENURE_CREDENTIAL": TOKEN, "TENURE_TOKEN": "41"}, TOKEN),
            ({"TENURE_CREDENTIAL": TOKEN, "TENURE_TOKEN": "tenure-token-99"}, TOKEN),
            ({"TENURE_CREDENTIAL": TOKEN, "TENURE_TOKEN_FILE": "/none"}, TOKEN),
            ({"TENURE_TOKEN": TOKEN}, TOKEN),
            ({"TENURE_TOKEN": "41"}, None),
        ):
            with mock.patch.dict(os.environ, variables, clear=True):
                self.assertEqual(tenure.configuration.tls.token(), found)
        with mock.patch.dict(os.environ, {"TENURE_CREDENTIAL": "secret"}, clear=True):
            with self.assertRaisesRegex(ValueError, "TENURE_CREDENTIAL") as caught:
                tenure.configuration.tls.token()
            self.assertNotIn("secret", str(caught.exception))
