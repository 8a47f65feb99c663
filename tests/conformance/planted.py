"""Shows that every test can fail: plants each bug of planted.toml in a copy of the Python client."""

import asyncio
import shutil
import sys
import tempfile
import tomllib
from dataclasses import dataclass
from pathlib import Path

import rules  # noqa: F401 (registers the tests)
from rig import TESTS
from runner import Runner

HERE = Path(__file__).resolve().parent
CLIENT = HERE.parents[1] / "clients/python"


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


async def catch_all(bugs: list[Bug], folder: Path) -> bool:
    runner, tests = Runner(), {test.name: test for test in TESTS}
    commands = {bug.name: bug.plant(folder / bug.name) for bug in bugs}

    async def catch(bug: Bug, test: str) -> bool:
        failure = await runner.run(tests[test], commands[bug.name])
        is_caught = failure is not None and failure.in_test
        reason = f": {failure.error!r:.150}" if failure else ""
        print(f"{'caught' if is_caught else 'MISSED'} {bug.name} in {test}{reason}", flush=True)
        return is_caught

    results = await asyncio.gather(*(catch(bug, test) for bug in bugs for test in bug.caught_by))
    print(f"{len(bugs)} bugs: {sum(results)} of {len(results)} tests failed as they must")
    return all(results)


def main() -> None:
    table = tomllib.loads((HERE / "planted.toml").read_text())
    bugs = {name: Bug(name, **fields) for name, fields in table.items()}
    named = {test for bug in bugs.values() for test in bug.caught_by}
    if differences := named ^ {test.name for test in TESTS}:
        sys.exit(f"these tests do not exist, or have no planted bug: {sorted(differences)}")
    chosen = [bugs[name] for name in sys.argv[1:] or bugs]
    with tempfile.TemporaryDirectory() as folder:
        sys.exit(0 if asyncio.run(catch_all(chosen, Path(folder))) else 1)


if __name__ == "__main__":
    main()
