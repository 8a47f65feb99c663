"""Certificates, keys and tokens as editors and secret stores save them."""

import functools
import os
import pathlib
import tempfile
import unittest
from collections.abc import Callable
from unittest import mock

from rig import run, run_tenure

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

    def test_every_ca_of_a_file_is_read(self) -> None:
        both = self.files["ca"].read_text() + (self.folder / "made/ca/peer.crt").read_text()
        tls = tenure.tls.context(ca=self.saved(ca=b"\xef\xbb\xbf" + both.encode())["ca"])
        self.assertEqual(tls.cert_store_stats()["x509_ca"], 2)

    def expect_error(self, words: str, secret: str, call: Callable[[], object]) -> None:
        """An error tracker also records the exceptions that a traceback hides."""
        with self.assertRaisesRegex(ValueError, words) as caught:
            call()
        seen: BaseException | None = caught.exception
        while seen is not None:
            self.assertNotIn(secret, f"{seen} {seen!r} {vars(seen)}")
            seen = seen.__cause__ or seen.__context__

    def test_damaged_key_is_refused_and_not_quoted(self) -> None:
        key = self.files["key"].read_text()
        secret = key.split("\n")[1]
        for damaged in (key[: len(key) // 2], key.replace(secret[:3], "", 1), secret):
            call = functools.partial(tenure.tls.context, **self.saved(key=damaged.encode()))
            self.expect_error("`key`.*PEM key", secret[8:24], call)

    def test_encrypted_key_is_refused_without_a_prompt(self) -> None:
        key = run("openssl", "pkey", "-in", self.files["key"], "-aes256", "-passout", "pass:word")
        call = functools.partial(tenure.tls.context, **self.saved(key=key.encode()))
        self.expect_error("`key` is locked with a password", self.folder.name, call)

    def test_error_names_the_argument_and_not_its_value(self) -> None:
        for argument in self.files:
            call = functools.partial(tenure.tls.context, **self.saved() | {argument: "s3cret"})
            self.expect_error(f"`{argument}` must be a file's path.*No such file", "s3cret", call)
        self.expect_error("`token`", "s3cret", lambda: tenure.open(token="s3cret word"))
        self.expect_error("endpoint", "s3cret", lambda: tenure.open('{"token": "s3cret"}'))

    def test_unreadable_token_file_is_not_quoted(self) -> None:
        (self.folder / "s3cret").mkdir(0o700)
        for path, cause in {
            str(self.folder / "s3cret"): "Is a directory",
            self.saved(token=b"s3cret\xff")["token"]: "not UTF-8",
        }.items():
            with mock.patch.dict(os.environ, TENURE_TOKEN_FILE=path):
                self.expect_error(f"TENURE_TOKEN_FILE.*{cause}", "s3cret", tenure.open)

    def test_key_that_others_can_change_is_refused(self) -> None:
        paths = self.saved(key=self.files["key"].read_bytes())
        os.chmod(paths["key"], 0o620)
        with self.assertRaisesRegex(ValueError, "can change the file in the argument `key`"):
            tenure.tls.context(**paths)

    def test_credential_variable_takes_precedence(self) -> None:
        for variables, found in (
            ({"TENURE_CREDENTIAL": TOKEN, "TENURE_TOKEN": "41"}, TOKEN),
            ({"TENURE_CREDENTIAL": TOKEN, "TENURE_TOKEN_FILE": "/none"}, TOKEN),
            ({"TENURE_TOKEN": TOKEN}, None),
            ({"TENURE_TOKEN": "41"}, None),
        ):
            with mock.patch.dict(os.environ, variables, clear=True):
                self.assertEqual(tenure.configuration.tls.token(), found)
        with mock.patch.dict(os.environ, {"TENURE_CREDENTIAL": "secret word"}, clear=True):
            with self.assertRaisesRegex(ValueError, "TENURE_CREDENTIAL") as caught:
                tenure.configuration.tls.token()
            self.assertNotIn("secret", str(caught.exception))
