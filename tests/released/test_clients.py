"""Runs the Python, Go, Node.js and Java programs of each release against this version's server.

Each program runs with this version's client, which shows that its API is unchanged. It also runs
with the release's own client, which shows that the server still serves deployed programs.
"""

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
from rig.builds import JVM_OPTIONS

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
MAVEN_DEPENDENCY = "org.apache.maven.plugins:maven-dependency-plugin:3.11.0"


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


def build_jars(client: pathlib.Path) -> list[str]:
    """Builds the Java client and the starter, and returns their jars in that order."""
    run(client / "run", "build", "clients/java/starter", env=PROXIES)
    return [
        f"{client}/client/target/build/tenure-client.jar",
        f"{client}/starter/target/build/tenure-spring-boot-starter.jar",
    ]


def run_dependency_plugin(goal: str, *flags: str, cwd: pathlib.Path) -> None:
    # Maven does not protect its downloads from a second Maven. clients/java/run has the same lock.
    lock = ROOT / "target/java/lock"
    lock.parent.mkdir(parents=True, exist_ok=True)
    command = ["mvn", "--batch-mode", "--quiet", f"{MAVEN_DEPENDENCY}:{goal}", *flags]
    run("flock", lock, *command, cwd=cwd, env=PROXIES | {"MAVEN_OPTS": " ".join(JVM_OPTIONS)})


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
        # As after a user's upgrade, this raises the program's `go` line to the client's.
        run("go", "mod", "tidy", cwd=project, env=GO)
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


class CurrentClients386727de(CurrentClients):
    """The first release with Java. The classes of later releases inherit these tests."""

    release = "386727de"

    def assert_java_passes(self, project: pathlib.Path, main: str, libraries: list[str]) -> None:
        class_path = ["-cp", ":".join([str(project), *libraries])]
        options = [f"-J{option}" for option in JVM_OPTIONS]
        run("javac", *options, *class_path, "-proc:none", "-d", project, project / "Program.java")
        self.assert_passes("java", *JVM_OPTIONS, *class_path, "-ea", main)

    def test_java(self) -> None:
        project = shutil.copytree(self.programs / "java", self.folder / "java")
        client, _ = build_jars(self.client("java"))
        self.assert_java_passes(project, "Program", [client])

    @pytest.mark.slow
    def test_spring(self) -> None:
        project = shutil.copytree(self.programs / "spring", self.folder / "spring")
        jars = build_jars(self.client("java"))
        run_dependency_plugin("build-classpath", "-Dmdep.outputFile=libraries", cwd=project)
        libraries = (project / "libraries").read_text()
        self.assert_java_passes(project, "example.Program", [*jars, libraries])


class ReleasedClients386727de(ReleasedClients, CurrentClients386727de):
    release = "386727de"
