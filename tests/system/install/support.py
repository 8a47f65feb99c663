"""Commands, processes and temporary folders for the tests. `run` prepares their environment."""

import os
import subprocess
import tempfile
import time
import unittest
from collections.abc import Callable
from pathlib import Path

HERE = Path(__file__).resolve().parent
ROOT = HERE.parent.parent
CACHE = ROOT / "target/install"
TENURE = Path(os.environ["TENURE_BIN"])
PATIENCE = 90
"""The timeout for any expected event, in seconds."""

Word = str | Path
Result = subprocess.CompletedProcess[str]
Process = subprocess.Popen[bytes]


def attempt(*command: Word) -> Result:
    return subprocess.run(
        command,
        stdin=subprocess.DEVNULL,
        capture_output=True,
        text=True,
        timeout=PATIENCE,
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


def until(event: str, condition: Callable[[], object]) -> None:
    deadline = time.monotonic() + PATIENCE
    while not condition():
        assert time.monotonic() < deadline, f"timed out until {event}"
        time.sleep(0.2)


def released(pattern: str) -> Path:
    """The one file of the release that matches `pattern`."""
    (file,) = Path(os.environ["RELEASE"]).glob(pattern)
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
        (self.folder / "bin").mkdir()
        (self.folder / "bin/tenure").symlink_to(TENURE)
        path = f"PATH={self.folder}/bin:{os.environ['PATH']}"
        self.sh = Shell("env", "--ignore-environment", "--chdir", self.folder, path)

    def serve(self, command: str) -> Process:
        """Starts a member, and waits until it listens."""
        with open(self.folder / "stderr", "ab") as log:
            words = [*self.sh.prefix, "sh", "-c", f"exec {command}"]
            member = subprocess.Popen(words, stdout=subprocess.PIPE, stderr=log)
        self.enterContext(member)
        self.addCleanup(member.kill)
        assert member.stdout
        self.assertIn(b"listening on", member.stdout.readline(), self.sh("cat stderr"))
        return member
