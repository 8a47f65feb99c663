"""The base of the recipes' tests: a Tenure server, and processes that stand for machines."""

import contextlib
import os
import subprocess
import sys
import unittest
from collections.abc import Callable
from pathlib import Path

import pytest
from rig import ROOT, TENURE_BIN, Tenure, new_folder, until
from rig.worker import Worker

RECIPES = ROOT / "examples/recipes"
SUITE = ROOT / "tests/system/recipes"


class Server(Tenure):
    def ends(self, lease: str) -> dict[int, str]:
        """Why each grant ended, by token. Omits unconfirmed grants, under which no work ran."""
        history = self.members[0].ask(f"/v1/history?name={lease}&limit=1000")
        ends = [entry["end"] for entry in history["ends"]]
        return {int(end["token"]): end["why"] for end in ends if end["why"] != "unconfirmed"}

    def token(self, lease: str) -> int:
        return int(self.members[0].ask(f"/v1/leases/default/{lease}")["held"]["token"])

    def waiters(self, lease: str) -> int:
        return int(self.members[0].ask(f"/v1/queue?name={lease}")["total"])


class Machine(Worker):
    def __init__(self, process: subprocess.Popen[bytes], folder: Path) -> None:
        super().__init__(process)
        #: The working directory.
        self.folder = folder

    def log(self) -> str:
        """The machine's stderr."""
        return (self.folder / "stderr").read_text()


@pytest.mark.slow
class RecipeTest(unittest.TestCase):
    def setUp(self) -> None:
        self.stack = self.enterContext(contextlib.ExitStack())
        self.tenure = Server(self.stack)
        self._machines: list[Machine] = []
        self._stdout = new_folder(self.stack) / "stdout"
        self._stdout.touch()
        programs = new_folder(self.stack)
        (programs / "tenure").symlink_to(TENURE_BIN)
        inherited = ("PYTHONDONTWRITEBYTECODE", "PYTHONPYCACHEPREFIX")
        self.environment = {name: os.environ[name] for name in inherited} | {
            "PATH": f"{programs}:{Path(sys.executable).parent}:{os.environ['PATH']}",
            "PYTHONPATH": f"{ROOT}/clients/python:{RECIPES}:{SUITE}",
            "TENURE_ENDPOINTS": self.tenure.endpoints,
            "TZ": "UTC",
        }

    def start(self, command: str, folder: Path | None = None) -> Machine:
        """Starts a command, whose words are separated by spaces. It ends with the test."""
        folder = folder or new_folder(self.stack)
        with self._stdout.open("ab") as stdout, (folder / "stderr").open("wb") as stderr:
            process = subprocess.Popen(
                command.split(),
                cwd=folder,
                env=self.environment,
                stdin=subprocess.DEVNULL,
                stdout=stdout,
                stderr=stderr,
            )
        self._machines.append(machine := Machine(process, folder))
        self.stack.callback(machine.kill)
        return machine

    def stdout(self) -> str:
        """The output of all machines, in the order in which they wrote it."""
        return self._stdout.read_text()

    def until[Found](self, what: str, probe: Callable[[], Found | None]) -> Found:
        """Like the rig's `until`, but a timeout shows the machines' logs."""
        try:
            return until(what, probe)
        except TimeoutError as error:
            error.add_note(self.logs())
            raise

    def logs(self) -> str:
        return "\n---\n".join(machine.log()[-2_000:] for machine in self._machines)
