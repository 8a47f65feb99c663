"""Commands, processes and temporary folders for the tests."""

import contextlib
import os
import subprocess
import tempfile
import unittest
from pathlib import Path

from rig import ROOT, TENURE_BIN, WAIT_SECONDS_MAX, Process, until

HERE = Path(__file__).resolve().parent
CACHE = ROOT / "target/install"
#: This machine, as deploy/compile names it.
HOST = f"{os.uname().machine}-linux"

Word = str | Path
Result = subprocess.CompletedProcess[str]


def attempt(*command: Word) -> Result:
    return subprocess.run(
        command,
        stdin=subprocess.DEVNULL,
        capture_output=True,
        text=True,
        timeout=WAIT_SECONDS_MAX,
        check=False,
    )


def output(result: Result, code: int = 0) -> str:
    """The stdout of a command that must have exited with `code`."""
    assert result.returncode == code, (
        f"{result.args} exited with {result.returncode}:\n{result.stdout}{result.stderr}"
    )
    return result.stdout.strip()


def run(*command: Word) -> str:
    return output(attempt(*command))


def released(pattern: str) -> Path:
    """The one file of the release that matches `pattern`."""
    (file,) = Path(os.environ["RELEASE_FOLDER"]).glob(pattern)
    return file


def released_for_all(pattern: str) -> Path:
    """The one file of the release for all platforms that matches `pattern`."""
    (file,) = Path(os.environ["ALL_PLATFORMS_FOLDER"]).glob(pattern)
    return file


def children(pid: int) -> list[int]:
    return [int(child) for child in attempt("pgrep", "--parent", str(pid)).stdout.split()]


def child_named(pid: int, name: str) -> int:
    """Waits until a child of `pid` runs the program `name`."""
    search = ("pgrep", "--parent", str(pid), "--exact", name)
    until(f"{name} starts", lambda: attempt(*search).stdout)
    return int(run(*search))


class Shell:
    """Runs shell commands. `prefix` selects their folder, environment or namespaces."""

    def __init__(self, *prefix: Word) -> None:
        self.prefix = prefix

    def attempt(self, script: str) -> Result:
        return attempt(*self.prefix, "sh", "-ec", script)

    def __call__(self, script: str, code: int = 0) -> str:
        return output(self.attempt(script), code)

    def until(self, script: str) -> None:
        until(script, lambda: self.attempt(script).returncode == 0)


class Case(unittest.TestCase):
    """A test with a temporary folder, and a shell in it that has `tenure` in its PATH."""

    def setUp(self) -> None:
        # /tmp may be a tmpfs, on which a member refuses to keep data.
        self.folder = Path(self.enterContext(tempfile.TemporaryDirectory(dir="/var/tmp")))
        self.stack = self.enterContext(contextlib.ExitStack())
        (self.folder / "bin").mkdir()
        (self.folder / "bin/tenure").symlink_to(TENURE_BIN)
        path = f"PATH={self.folder}/bin:{os.environ['PATH']}"
        self.sh = Shell("env", "--ignore-environment", "--chdir", self.folder, path)

    def serve(self, command: str) -> Process:
        """Starts a member with a user's exact command, and waits until it listens."""
        member = Process(self.stack, self.folder / "members.log")
        member.spawn([*self.sh.prefix, "sh", "-c", f"exec {command}"])
        member.wait_until(lambda output: "listening on " in output)
        return member
