"""Programs import the Python client's modules by their released names, and so do pickles."""

import ast
import importlib
import operator
import pathlib
import pickle
import sys
from collections.abc import Iterator

import pytest
import tenure
from rig import ROOT, run

from .test_clients import extract

RELEASES = ["80e8b9d", "43a86c7", "11062400", "ead7e687", "386727de"]
#: Internal names that have no successor.
REMOVED = {
    "tenure.cancel": {"keep_count_exact"},
    "tenure.clock": {"BOOTTIME", "RAW"},
    "tenure.session": {"Tasks"},
    "tenure.sync.runner": {"BLOCKS_SECONDS"},
    "tenure.testing.process": {"PATIENCE_SECONDS"},
    "tenure.testing.server": {"PATIENCE_SECONDS"},
    "tenure.tls": {"renewed_aside"},
}
VALUES = """
from tenure.results import End
problem = {"code": "held", "message": "by h"}
lost = tenure.Lost(7, "revoked", "maintenance", End({"token": 7, "why": "revoked"}))
values = [
    tenure.LeaseLost("db", lost),
    tenure.Interrupted("db", lost),
    tenure.Refused(problem),
    tenure.Unknown(2, None),
    tenure.Unavailable("no member"),
    tenure.sync.Cancelled(),
    tenure.Leader("h", 7, None),
    tenure.Health(True, False, "not leading"),
]
"""


def defined_names(file: pathlib.Path) -> Iterator[str]:
    """The module's own classes, functions and constants, without its type variables."""
    for node in ast.parse(file.read_text()).body:
        if isinstance(node, ast.ClassDef | ast.FunctionDef | ast.AsyncFunctionDef):
            yield node.name
        elif isinstance(node, ast.Assign | ast.AnnAssign):
            if node.value and ast.unparse(node.value).startswith(("TypeVar(", "ParamSpec(")):
                continue
            names = (part for part in ast.walk(node) if isinstance(part, ast.Name))
            yield from (name.id for name in names if isinstance(name.ctx, ast.Store))


@pytest.mark.parametrize("release", RELEASES)
def test_released_modules_import_with_their_names(release: str, tmp_path: pathlib.Path) -> None:
    client = extract(release, "clients/python", tmp_path)
    missing = []
    for file in client.glob("tenure/**/*.py"):
        path = ".".join(file.relative_to(client).with_suffix("").parts).removesuffix(".__init__")
        module = importlib.import_module(path)
        assert (
            path == "tenure" or operator.attrgetter(path.removeprefix("tenure."))(tenure) is module
        )
        assert hasattr(module, "__path__") == (file.stem == "__init__"), f"{path} is taken"
        names = {name for name in defined_names(file) if not name.startswith("_")}
        names -= REMOVED.get(path, set())
        missing += [f"{path}.{name}" for name in names if not hasattr(module, name)]
    assert not missing


def test_old_name_works_as_the_first_import() -> None:
    program = "from tenure.links import Links; import tenure.once_for; tenure.once_for.Skipped"
    run(sys.executable, "-c", program, env={"PYTHONPATH": str(ROOT / "clients/python")})


def pickled_by(client: pathlib.Path) -> bytes:
    program = f"import pickle, tenure\n{VALUES}\nprint(pickle.dumps(values).hex())"
    return bytes.fromhex(run(sys.executable, "-Pc", program, env={"PYTHONPATH": str(client)}))


def test_pickles_of_the_last_release_load(tmp_path: pathlib.Path) -> None:
    released = pickled_by(extract(RELEASES[-1], "clients/python", tmp_path))
    error, *_ = pickle.loads(released)
    assert type(error) is tenure.LeaseLost
    assert (error.name, error.lost.token, error.lost.reason) == ("db", 7, "maintenance")
    # During an upgrade, old workers also load the pickles of new ones.
    assert pickled_by(ROOT / "clients/python") == released
