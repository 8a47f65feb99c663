"""Compares the interfaces of the Python, Go and Node.js clients with those of the last release.

The released programs notice a change only in the calls that they make. For Rust, see rust_types.py.
"""

from __future__ import annotations

import collections
import pathlib

import griffe
import pytest
from rig import PROXIES, ROOT, run

from .test_clients import GO, extract, install_node_client

RELEASE = "ead7e687"
APIDIFF = "golang.org/x/exp/cmd/apidiff@v0.0.0-20261121134650-e1094eeca1b5"
APIDIFF_NEEDS = "go1.26"
# The documented modules, and their documented names that are not in `__all__`.
PYTHON_MODULES = {"tenure": ["open"], "tenure.sync": ["open"], "tenure.testing": ["tenure_server"]}


def python_interface(client: pathlib.Path) -> griffe.Object | griffe.Alias:
    package = griffe.load("tenure", search_paths=[client], try_relative_path=False)
    for path, unlisted in PYTHON_MODULES.items():
        module = package.modules_collection[path]
        assert module.filepath.is_relative_to(client)
        for name, member in module.members.items():
            member.public = name in [*module.exports, *unlisted] or member.path in PYTHON_MODULES
    return package


def test_python(tmp_path: pathlib.Path) -> None:
    released = python_interface(extract(RELEASE, "clients/python", tmp_path))
    current = python_interface(ROOT / "clients/python")
    breaks = [it.explain() for it in griffe.find_breaking_changes(released, current)]
    assert not breaks, "\n".join(breaks)


def test_go(tmp_path: pathlib.Path) -> None:
    released = extract(RELEASE, "clients/go", tmp_path)
    run(ROOT / "clients/go/run", "toolchain", env=PROXIES)  # Installs Go.
    if APIDIFF_NEEDS not in run("go", "list", "-f", "{{context.ReleaseTags}}", "unsafe", env=GO):
        pytest.skip(f"apidiff needs {APIDIFF_NEEDS} or later")
    online = {name: value for name, value in GO.items() if name != "GOPROXY"}
    run("go", "install", APIDIFF, env=online | PROXIES | {"GOBIN": str(tmp_path)})
    apidiff = tmp_path / "apidiff"
    exports = tmp_path / "exports"
    run(apidiff, "-m", "-w", exports, "tenure", cwd=released, env=GO)
    # It exits with 0 even if it finds a break.
    breaks = run(apidiff, "-m", "-incompatible", exports, "tenure", cwd=ROOT / "clients/go", env=GO)
    assert not breaks, breaks


def node_interface(client: pathlib.Path, project: pathlib.Path) -> collections.Counter[str]:
    """Counts the facts, because two overloads can take the same number of arguments."""
    package = install_node_client(client, project)
    facts = run("node", ROOT / "tests/released/node_interface.cjs", package)
    return collections.Counter(facts.splitlines())


def test_node(tmp_path: pathlib.Path) -> None:
    released = node_interface(extract(RELEASE, "clients/node", tmp_path), tmp_path / "released")
    current = node_interface(ROOT / "clients/node", tmp_path / "current")
    assert "Client.close takes 0 arguments" in released
    breaks = released - current
    assert not breaks, "no longer true:\n" + "\n".join(breaks)
