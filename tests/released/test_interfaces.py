"""Compares the interfaces of the Python, Go, Node.js and Java clients with the last release.

The released programs notice a change only in the calls that they make. For Rust, see rust_types.py.
"""

import collections
import json
import pathlib
import pkgutil
import zipfile

import griffe
from rig import PROXIES, ROOT, run

from .test_clients import GO, build_jars, extract, install_node_client, run_dependency_plugin

RELEASE = "386727de"
APIDIFF = "golang.org/x/exp/cmd/apidiff@v0.0.0-20261211212107-2c960c75c82f"
JAPICMP = "com.github.siom79.japicmp:japicmp:0.23.1:jar:jar-with-dependencies"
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


def is_moved_base(change: griffe.Breakage) -> bool:
    """Griffe compares the paths of base classes, and does not see the aliases of moved modules."""
    if change.kind is not griffe.BreakageKind.CLASS_REMOVED_BASE:
        return False
    (base,) = change.old_value
    return issubclass(
        pkgutil.resolve_name(change.obj.path), pkgutil.resolve_name(base.canonical_path)
    )


def test_python(tmp_path: pathlib.Path) -> None:
    released = python_interface(extract(RELEASE, "clients/python", tmp_path))
    current = python_interface(ROOT / "clients/python")
    changes = griffe.find_breaking_changes(released, current)
    breaks = [it.explain() for it in changes if not is_moved_base(it)]
    assert not breaks, "\n".join(breaks)


def test_go(tmp_path: pathlib.Path) -> None:
    released = extract(RELEASE, "clients/go", tmp_path)
    run(ROOT / "clients/go/run", "toolchain", env=PROXIES)  # Installs Go.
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


def spring_properties(starter: str) -> set[tuple[str, str, object]]:
    """The name, type and default of each property."""
    with zipfile.ZipFile(starter) as jar:
        metadata = json.loads(jar.read("META-INF/spring-configuration-metadata.json"))
    return {(it["name"], it["type"], it.get("defaultValue")) for it in metadata["properties"]}


def test_java(tmp_path: pathlib.Path) -> None:
    released = build_jars(extract(RELEASE, "clients/java", tmp_path))
    current = build_jars(ROOT / "clients/java")
    run_dependency_plugin("copy", f"-Dartifact={JAPICMP}", "-DoutputDirectory=.", cwd=tmp_path)
    [japicmp] = tmp_path.glob("japicmp-*.jar")
    jars = ["--old", ";".join(released), "--new", ";".join(current)]
    # The missing classes are those of Spring and JUnit.
    scope = ["--exclude", "tenure.internal", "--ignore-missing-classes", "--only-incompatible"]
    errors = ["--error-on-binary-incompatibility", "--error-on-source-incompatibility"]
    run("java", "-jar", japicmp, *jars, *scope, *errors)

    properties = spring_properties(released[1])
    assert ("tenure.ttl", "java.time.Duration", "15s") in properties
    assert not properties - spring_properties(current[1])
