"""Runs the Python, Go and Node.js programs of each release against this version's server.

Each program runs with this version's client, which shows that its API is unchanged. It also runs
with the release's own client, which shows that the server still serves deployed programs.
"""

from __future__ import annotations

import contextlib
import os
import pathlib
import shutil
import sys
import tempfile
import unittest

import pytest
from rig import (
    PROXIES,
    ROOT,
    new_folder,
    run,
)

from .exchanges import PROGRAMS
from .member import start_member
from .write_data import init

MODULES = ROOT / "clients/node/node_modules"
# As in clients/go/run, so that the standard library is compiled only once.
GO = {
    "GOFLAGS": "-race -trimpath -buildvcs=false",
    "CGO_ENABLED": "1",
    "CC": os.environ.get("CC", "cc"),
    "GOPROXY": "off",
    "GOTOOLCHAIN": "local",
    "GOWORK": "off",
    "PATH": f"{ROOT}/target/go/toolchain/bin:{os.environ['PATH']}",
}


def extract(commit: str, path: str, folder: pathlib.Path) -> pathlib.Path:
    """Copies `path` of an earlier commit to below `folder`."""
    is_shallow = run("git", "rev-parse", "--is-shallow-repository", cwd=ROOT).strip() == "true"
    if is_shallow and not run("git", "rev-parse", "--revs-only", f"{commit}^{{commit}}", cwd=ROOT):
        pytest.skip(f"this clone lacks the commit {commit}; fetch the whole history")
    run("git", "archive", f"--output={folder}/source.tar", commit, path, cwd=ROOT)
    run("tar", "--extract", "--file", "source.tar", cwd=folder)
    return folder / path


def install_node_client(client: pathlib.Path, project: pathlib.Path) -> pathlib.Path:
    """Compiles the client into the project's `node_modules`, and returns the package's folder."""
    if not (MODULES / ".installed").exists():
        run(ROOT / "clients/node/run", "build", env=PROXIES)  # Installs TypeScript.
    package = project / "node_modules/tenure-client"
    shutil.copytree(client / "src", package / "src")
    for name in ("package.json", "tsconfig.json"):
        shutil.copy(client / name, package)
    (project / "node_modules/@types").symlink_to(MODULES / "@types")
    run(MODULES / ".bin/tsc", "--noCheck", cwd=package)
    return package


class CurrentClients(unittest.TestCase):
    release = "43a86c7"

    def setUp(self) -> None:
        self.programs = PROGRAMS / self.release
        self.stack = contextlib.ExitStack()
        self.addCleanup(self.stack.close)
        self.folder = new_folder(self.stack)

    def client(self, language: str) -> pathlib.Path:
        return ROOT / "clients" / language

    def assert_passes(self, *command: str | pathlib.Path, **variables: str) -> None:
        """Runs a program against a new member that requires TLS and a credential."""
        folder = pathlib.Path(tempfile.mkdtemp(dir=self.folder))
        token = init(folder)
        member = start_member(self.stack, folder, ["--config", "tenure.toml"])
        variables |= {
            "TENURE_ENDPOINTS": f"https://{member.address}",
            "TENURE_CA": str(folder / "ca/client.crt"),
            "TENURE_CREDENTIAL": token,
        }
        self.assertEqual(run("timeout", "300", *command, env=variables), "passed\n")

    def test_python(self) -> None:
        client = self.client("python")
        # One program runs pytest, which must not find this repository's settings or plugins.
        project = shutil.copytree(self.programs / "python", self.folder / "python")
        variables = {"PYTHONPATH": str(client), "PYTEST_DISABLE_PLUGIN_AUTOLOAD": "1"}
        programs = sorted(project.glob("*.py"))
        self.assertTrue(programs)
        for program in programs:
            with self.subTest(program.name):
                self.assert_passes(sys.executable, program, **variables)

    def test_go(self) -> None:
        if not shutil.which("go", path=GO["PATH"]):
            run(ROOT / "clients/go/run", "build", env=PROXIES)  # Installs Go.
        # The program's go.mod has the relative path of the client.
        tree = self.folder / "tree"
        source = self.programs / "go"
        project = shutil.copytree(source, tree / source.relative_to(ROOT))
        (tree / "clients").symlink_to(self.client("go").parent)
        run("go", "build", cwd=project, env=GO)
        self.assert_passes(project / "program")
        run("go", "test", "-count=1", "-vet=off", cwd=project, env=GO)

    def test_node(self) -> None:
        project = shutil.copytree(self.programs / "node", self.folder / "node")
        install_node_client(self.client("node"), project)
        flags = ["--strict", "--skipLibCheck", "--target", "es2022", "--module", "nodenext"]
        run(
            MODULES / ".bin/tsc",
            *flags,
            "--lib",
            "es2023",
            "--types",
            "node",
            "program.mts",
            cwd=project,
        )
        self.assert_passes("node", project / "program.mjs")


class ReleasedClients(CurrentClients):
    def client(self, language: str) -> pathlib.Path:
        return extract(self.release, f"clients/{language}", self.folder)


class CurrentClients11062400(CurrentClients):
    release = "11062400"


class ReleasedClients11062400(ReleasedClients):
    release = "11062400"


class CurrentClientsEad7e687(CurrentClients):
    release = "ead7e687"


class ReleasedClientsEad7e687(ReleasedClients):
    release = "ead7e687"
