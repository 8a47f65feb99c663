"""Tests that the clients and the command read credentials alike, and never show one.

A message about a credential names its setting. It shows neither the content nor the path, because
the path may be a pasted secret. Each case starts a process, so CI omits the cases marked as slow.
"""

import asyncio
import base64
import codecs
import contextlib
import json
from collections.abc import AsyncIterator, Callable, Iterator
from pathlib import Path

import pytest
from rig import Relay, Starting, Tenure, attempt_tenure, run
from rig.overlap import overlap

from .case import Case, start_case
from .drivers import COMMAND, DRIVERS, Driver

each_program = pytest.mark.parametrize("driver", [one.case() for one in (*DRIVERS, COMMAND)])

#: It is in the name of each file, and no pattern would take it for a secret.
PASSWORD = "s3cret"
#: A message must not have this many consecutive characters of a credential.
QUOTE_LENGTH = 24
NOT_UTF8 = "is not UTF-8; save it as UTF-8"
BOM = codecs.BOM_UTF8
PEM_VARIABLES = ("TENURE_CA", "TENURE_CERT", "TENURE_KEY")

#: Makes a file's content from the valid one.
Edit = Callable[[bytes], bytes]


def from_windows(content: bytes) -> bytes:
    return BOM + content.replace(b"\n", b"\r\n")


def utf16(content: bytes) -> bytes:
    return content.decode().encode("utf-16")


VALID_TOKEN_FILES: dict[str, Edit] = {
    "plain": bytes,
    "crlf": lambda token: token + b"\r\n",
    "mark": lambda token: BOM + token + b"\r\n",
    "padded": lambda token: b"\n \t" + token + b" \n\n",
}
#: Each file, and a text that its error must have.
INVALID_TOKEN_FILES: dict[str, tuple[Edit, str]] = {
    "utf-16": (utf16, NOT_UTF8),
    "latin-1": (lambda token: token + b"\xe9", NOT_UTF8),
    "utf-16-without-mark": (lambda token: token.decode().encode("utf-16-le"), ""),
    "empty": (lambda _: b"", ""),
    "two-lines": (lambda token: token + b"\n" + token + b"\n", ""),
    "comment": (lambda token: token + b" # billing\n", ""),
    "two-marks": (lambda token: BOM + BOM + token, ""),
    "nul": (lambda token: token + b"\0", ""),
    # Some libraries trim this character, although Unicode does not count it as white space.
    "separator": (lambda token: token + b"\x1f", ""),
    "not-ascii": (lambda token: token + "é".encode(), ""),
}
#: What a user gives in place of a file's path.
VALUES: dict[str, Edit] = {
    "content": bytes,
    "base64": base64.b64encode,
    "password": lambda _: PASSWORD.encode(),
}
#: The one of `VALUES` that CI tries in each variable.
VALUES_IN_CI = {
    "TENURE_ACCESS_FILE": "content",
    "TENURE_TOKEN_FILE": "password",
    "TENURE_KEY": "content",
    "TENURE_CERT": "password",
    "TENURE_CA": "base64",
}


@pytest.fixture(scope="module")
def tenure() -> Iterator[Tenure]:
    with contextlib.ExitStack() as stack:
        yield Tenure(stack, secure=True)


class Program:
    """A client or the command, with valid files that a test can replace."""

    def __init__(self, driver: Driver, case: Case, tenure: Tenure, relay: Relay) -> None:
        self._driver = driver
        self._case = case
        self._relay = relay
        self._endpoint = f"https://{relay.address}"
        token = tenure.token_file.read_text().strip()
        access = {"endpoints": [self._endpoint], "token": token}
        #: The valid content for each variable that names a file.
        self.contents = {
            "TENURE_ACCESS_FILE": json.dumps(access, indent=2).encode(),
            "TENURE_TOKEN_FILE": token.encode(),
            "TENURE_CA": tenure.ca.read_bytes(),
            "TENURE_CERT": tenure.certificate.read_bytes(),
            "TENURE_KEY": tenure.key.read_bytes(),
        }
        self.variables: dict[str, str] = {}
        self.write("TENURE_CA")

    @property
    def output(self) -> str:
        return "\n".join(self._case.log)

    def write(self, variable: str, edit: Edit = bytes) -> Path:
        """Points the variable at a new file."""
        file = self._case.folder / f"{PASSWORD}-{list(self.contents).index(variable)}"
        file.touch(0o600)
        file.write_bytes(edit(self.contents[variable]))
        self.variables[variable] = str(file)
        return file

    def write_pem(self, edit: Edit = bytes) -> None:
        for variable in PEM_VARIABLES:
            self.write(variable, edit)

    async def expect_grant(self) -> None:
        assert await self._acquires("60s"), "valid settings were refused"
        self._expect_no_secret()

    async def expect_error(self, setting: str, text: str = "") -> None:
        assert not await self._acquires("1s"), "invalid settings were accepted"
        assert not self._relay.connections, "the program connected before its error"
        assert setting in self.output, "the error does not name the setting"
        assert text in self.output
        self._expect_no_secret()

    async def _acquires(self, patience: str) -> bool:
        name = self._case.folder.name
        if self._driver is COMMAND:
            words = ("claim", name, "--holder=a", f"--patience={patience}")
            variables = self.variables | {"TENURE_ENDPOINTS": self._endpoint}
            async with Starting():
                done = await asyncio.to_thread(attempt_tenure, *words, env=variables)
            self._case.log += (done.stdout + done.stderr).splitlines()
            return done.returncode == 0
        try:
            # On a busy machine, the first handshake can outlast the timeout of `connect`.
            client = await self._case.new_client(self._endpoint, DRIVER_OPEN="1", **self.variables)
            return "error" not in await client.ask("acquire", name=name, timeout_ms=60_000)
        except EOFError:
            return False

    def _expect_no_secret(self) -> None:
        output = self.output
        assert PASSWORD not in output
        secrets = [self.contents[name].decode() for name in ("TENURE_TOKEN_FILE", *PEM_VARIABLES)]
        for secret in (*secrets, *self.variables.values()):
            # An error may show the line with which a PEM file must begin.
            secret = "\n".join(line for line in secret.splitlines() if not line.startswith("-----"))
            for start in range(len(secret) - QUOTE_LENGTH + 1):
                assert secret[start : start + QUOTE_LENGTH] not in output


@contextlib.asynccontextmanager
async def start_program(driver: Driver, tenure: Tenure) -> AsyncIterator[Program]:
    async with start_case(driver) as case:
        relay = case.new_relay()
        await relay.route(tenure.members[0].address)
        yield Program(driver, case, tenure, relay)


@overlap(2)
@pytest.mark.parametrize("file", VALID_TOKEN_FILES)
@each_program
async def test_valid_token_file(driver: Driver, tenure: Tenure, file: str) -> None:
    async with start_program(driver, tenure) as program:
        program.write("TENURE_TOKEN_FILE", VALID_TOKEN_FILES[file])
        await program.expect_grant()


@overlap(2)
@pytest.mark.parametrize("file", INVALID_TOKEN_FILES)
@each_program
async def test_invalid_token_file(driver: Driver, tenure: Tenure, file: str) -> None:
    edit, text = INVALID_TOKEN_FILES[file]
    async with start_program(driver, tenure) as program:
        program.write("TENURE_TOKEN_FILE", edit)
        await program.expect_error("TENURE_TOKEN_FILE", text)


@overlap(2)
@each_program
async def test_invalid_token_in_a_variable(driver: Driver, tenure: Tenure) -> None:
    async with start_program(driver, tenure) as program:
        token = program.contents["TENURE_TOKEN_FILE"].decode()
        program.variables["TENURE_CREDENTIAL"] = f"Bearer {token}"
        await program.expect_error("TENURE_CREDENTIAL")


@overlap(2)
@each_program
async def test_messages_about_permissions_show_no_path(driver: Driver, tenure: Tenure) -> None:
    async with start_program(driver, tenure) as program:
        file = program.write("TENURE_TOKEN_FILE")
        file.chmod(0o666)
        await program.expect_error("TENURE_TOKEN_FILE", "chmod")
        file.chmod(0o644)
        # The folder still protects the file.
        await program.expect_grant()


@overlap(2)
@pytest.mark.parametrize("variable", ["TENURE_TOKEN_FILE", "TENURE_ACCESS_FILE", "TENURE_KEY"])
@each_program
async def test_secret_that_every_user_can_read(
    driver: Driver, tenure: Tenure, variable: str
) -> None:
    async with start_program(driver, tenure) as program:
        if variable in PEM_VARIABLES:
            program.write_pem()
        file = program.write(variable)
        file.chmod(0o644)
        file.parent.chmod(0o755)
        await program.expect_error(variable, "every user can read")


@overlap(2)
@pytest.mark.namespaces(network=False)
@each_program
async def test_secret_of_a_container_may_be_readable(driver: Driver, tenure: Tenure) -> None:
    """Kubernetes mounts a Secret like this."""
    async with start_program(driver, tenure) as program:
        token = program.write("TENURE_TOKEN_FILE")
        token.parent.chmod(0o755)
        volume = token.parent / "volume"
        volume.mkdir()
        with contextlib.ExitStack() as stack:
            run("mount", "-t", "tmpfs", "secret", volume)
            stack.callback(run, "umount", "--lazy", volume)
            file = token.copy_into(volume)
            file.chmod(0o644)
            run("mount", "-o", "remount,ro", volume)
            program.variables["TENURE_TOKEN_FILE"] = str(file)
            # A sandbox of systemd is read-only too, but its machine has other users.
            program.variables["INVOCATION_ID"] = "0123"
            await program.expect_error("TENURE_TOKEN_FILE", "every user can read")
            del program.variables["INVOCATION_ID"]
            await program.expect_grant()


@overlap(2)
@each_program
async def test_access_file_must_be_utf8(driver: Driver, tenure: Tenure) -> None:
    async with start_program(driver, tenure) as program:
        program.write("TENURE_ACCESS_FILE", utf16)
        await program.expect_error("TENURE_ACCESS_FILE", NOT_UTF8)
        program.write("TENURE_ACCESS_FILE", from_windows)
        await program.expect_grant()


@overlap(2)
@each_program
async def test_pem_may_have_crlf_and_a_mark(driver: Driver, tenure: Tenure) -> None:
    async with start_program(driver, tenure) as program:
        program.write_pem(from_windows)
        await program.expect_grant()


@overlap(2)
@pytest.mark.parametrize("variable", PEM_VARIABLES)
@each_program
async def test_invalid_pem(driver: Driver, tenure: Tenure, variable: str) -> None:
    async with start_program(driver, tenure) as program:
        program.write_pem()
        program.write(variable, lambda pem: pem[:100])
        await program.expect_error(variable, "PEM")


@overlap(2)
@pytest.mark.parametrize(
    ("variable", "value"),
    [
        pytest.param(variable, value, marks=[] if value == in_ci else [pytest.mark.slow])
        for variable, in_ci in VALUES_IN_CI.items()
        for value in VALUES
    ],
)
@each_program
async def test_secret_in_place_of_a_path(
    driver: Driver, tenure: Tenure, variable: str, value: str
) -> None:
    async with start_program(driver, tenure) as program:
        if variable in PEM_VARIABLES:
            program.write_pem()
        program.variables[variable] = VALUES[value](program.contents[variable]).decode()
        await program.expect_error(variable, "a file's path")
