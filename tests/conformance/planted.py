"""The bugs of the files planted.toml, which go into copies of the Python client."""

import shutil
import sys
import tomllib
from dataclasses import dataclass
from pathlib import Path

from rig import ROOT

CLIENT = ROOT / "clients/python"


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
            assert old in source, f"{file} lacks {old!r}: update {self.name} in planted.toml"
            (package / file).write_text(source.replace(old, new))
        return ["env", f"PYTHONPATH={folder}", sys.executable, "-B", f"{CLIENT}/tests/driver.py"]


FILES = sorted(Path(__file__).parent.rglob("planted.toml"))
TABLE = tomllib.loads("".join(file.read_text() for file in FILES))
BUGS = [Bug(name, **fields) for name, fields in TABLE.items()]
