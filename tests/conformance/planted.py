"""Shows that every test can fail: plants each bug of planted.toml in a copy of the Python client."""

import asyncio
import contextlib
import shutil
import sys
import tempfile
import tomllib
from dataclasses import dataclass
from pathlib import Path

import rules  # noqa: F401 (registers the tests)
from capabilities import trial as rows
from capabilities.servers import Servers, start_servers
from capabilities.trial import Subject
from contract import STARTING_MAX, new_trial, perform
from rig import TESTS
from runner import TIME_LIMIT_SECONDS, Runner

from client import start_client

HERE = Path(__file__).resolve().parent
CLIENT = HERE.parents[1] / "clients/python"
RULE_TESTS = {test.name: test for test in TESTS}
CONTRACT_TESTS = {test.name: test for test in rows.TESTS}


@dataclass(frozen=True)
class Bug:
    name: str
    caught_by: list[str]
    #: Each edit is a file of the package, a text in it, and the replacement.
    edits: list[tuple[str, str, str]]

    def plant(self, folder: Path) -> list[str]:
        """Writes the faulty client into `folder`, and returns the command of its driver."""
        package = shutil.copytree(CLIENT / "tenure", folder / "tenure")
        for file, old, new in self.edits:
            source = (package / file).read_text()
            if old not in source:
                sys.exit(f"{file} no longer contains {old!r}: update {self.name} in planted.toml")
            (package / file).write_text(source.replace(old, new))
        return ["env", f"PYTHONPATH={folder}", sys.executable, "-B", f"{CLIENT}/tests/driver.py"]


class Bench:
    """Runs a test of a rule or of the contract with a faulty client."""

    def __init__(self, servers: Servers | None) -> None:
        self._servers, self._runner = servers, Runner()
        self._starting = asyncio.Semaphore(STARTING_MAX)

    async def error_of(self, test: str, bug: str, command: list[str]) -> Exception | None:
        """The error with which the test fails. A driver that does not start is no such error."""
        if test in RULE_TESTS:
            failure = await self._runner.run(RULE_TESTS[test], command)
            return failure.error if failure and failure.in_test else None
        assert self._servers is not None
        async with contextlib.AsyncExitStack() as stack:
            async with self._starting:
                driver = start_client(command, [self._servers.home.endpoint], lambda _: None)
                client = await stack.enter_async_context(driver)
            subject = Subject(bug, command, client, self._starting)
            trial = new_trial(CONTRACT_TESTS[test], subject, self._servers, stack)
            try:
                await perform(CONTRACT_TESTS[test], trial, TIME_LIMIT_SECONDS)
            except (AssertionError, TimeoutError) as error:
                return error
            return None


async def catch_all(bugs: list[Bug]) -> bool:
    async def catch(bug: Bug, test: str) -> bool:
        error = await bench.error_of(test, bug.name, commands[bug.name])
        verdict, reason = ("caught", f": {error!r:.150}") if error else ("MISSED", "")
        print(f"{verdict} {bug.name} in {test}{reason}", flush=True)
        return error is not None

    async with contextlib.AsyncExitStack() as stack:
        folder = Path(stack.enter_context(tempfile.TemporaryDirectory(dir="/dev/shm")))
        commands = {bug.name: bug.plant(folder / bug.name) for bug in bugs}
        needs_servers = any(test in CONTRACT_TESTS for bug in bugs for test in bug.caught_by)
        bench = Bench(await start_servers(stack, folder) if needs_servers else None)
        results = await asyncio.gather(
            *(catch(bug, test) for bug in bugs for test in bug.caught_by)
        )
    print(f"{len(bugs)} bugs: {sum(results)} of {len(results)} tests failed as they must")
    return all(results)


def main() -> None:
    table = tomllib.loads((HERE / "planted.toml").read_text())
    bugs = {name: Bug(name, **fields) for name, fields in table.items()}
    named = {test for bug in bugs.values() for test in bug.caught_by}
    if differences := (named - CONTRACT_TESTS.keys()) ^ RULE_TESTS.keys():
        sys.exit(f"these tests do not exist, or have no planted bug: {sorted(differences)}")
    chosen = [bugs[name] for name in sys.argv[1:] or bugs]
    sys.exit(0 if asyncio.run(catch_all(chosen)) else 1)


if __name__ == "__main__":
    main()
