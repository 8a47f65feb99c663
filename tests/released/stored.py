"""The data that each release wrote, and members that start on it.

data/COMMIT comes from write_data.py. The first release had no PostgreSQL store, and did not record
its restored backup. It did not normalize names either: see test_spellings.py.
"""

import contextlib
import json
import pathlib
from typing import Any

from rig import Member, new_folder, run

from .member import start_member

DATA = pathlib.Path(__file__).parent / "data"
FIRST_RELEASE = "80e8b9d"
PREVIOUS_RELEASE = "8572b9c2"
RELEASES = [FIRST_RELEASE, "43a86c7", "11062400", "ead7e687", "386727de", PREVIOUS_RELEASE]
#: The first release let two holders have this name, each in one spelling.
HELD_TWICE = ("stra\u00dfe/caf\u00e9", "stra\u00dfe/cafe\u0301")


def unpack(stack: contextlib.ExitStack, release: str, name: str) -> pathlib.Path:
    folder = new_folder(stack)
    archive = DATA / release / f"{name}.tar.gz"
    run("tar", "--extract", "--gzip", "--file", archive, "--directory", folder)
    return folder


def stored_fields(fields: dict[str, Any]) -> dict[str, Any]:
    """Leaves out the revision, which a migration raises, and `held_ms`, which no snapshot has."""
    return {name: value for name, value in fields.items() if name not in ("revision", "held_ms")}


def recorded(release: str) -> Any:
    """What the release reported about each of its stores."""
    text = (DATA / release / "expected.json").read_text()
    return json.loads(text, object_hook=stored_fields)


def start_lone(stack: contextlib.ExitStack, folder: pathlib.Path, *flags: str) -> Member:
    token = (folder / "admin.token").read_text().strip()
    member = start_member(stack, folder, ["--config", str(folder / "tenure.toml"), *flags], token)
    member.wait_until_serving()
    return member
