"""Runs the tests in `programs` under Wine, which cannot show what a clock does during sleep.

Their environment names a cluster with TLS, like a developer's shell, and a shared test server.
"""

import contextlib
import shutil
from collections.abc import Iterator

import pytest
import rig
from rig.builds import BUILDS

from ..install.prepare import install_go
from . import prepare
from .prepare import CACHE, PROGRAMS
from .wine import Wine, windows_path

pytestmark = pytest.mark.packaging


@pytest.fixture(scope="module")
def wine() -> Iterator[Wine]:
    with contextlib.ExitStack() as stack:
        wine = Wine(stack)
        shutil.copytree(PROGRAMS, wine.drive / "programs")
        yield wine


@pytest.fixture
def shell(stack: contextlib.ExitStack) -> dict[str, str]:
    secured = rig.Tenure(stack, secure=True)
    variables = {"TENURE_ENDPOINTS": secured.endpoints}
    address = rig.reserve_address(stack)
    command = (rig.TENURE_BIN, "test-server", f"--listen={address}")
    shared = rig.start_server(stack, command, lambda output: "listening on " in output)
    stack.callback(shared.stop)  # A killed server would leave its data behind.
    variables["TENURE_TEST_SERVER"] = address.replace("127.0.0.1", "localhost")
    for name, file in {
        "TENURE_CA": secured.ca,
        "TENURE_TOKEN_FILE": secured.token_file,
        "CERT_FILE": secured.certificate,
        "KEY_FILE": secured.key,
    }.items():
        copy = secured.folder / f"é {file.name}"
        copy.write_text(file.read_text(), newline="\r\n")
        variables[name] = windows_path(copy)
    return variables


@pytest.mark.prepare(call=prepare.install_pythons)
@pytest.mark.parametrize("version", prepare.PYTHONS)
def test_python(wine: Wine, shell: dict[str, str], version: str) -> None:
    python = CACHE / f"python-{version}/python.exe"
    wine.run(python, "-m", "pytest", "-v", "--tb=short", "programs/client.py", **shell)
    wine.run(python, "programs/greenlets.py", **shell)


@pytest.mark.prepare(call=prepare.install_nodes)
@pytest.mark.parametrize(
    "version", [pytest.param(one, marks=BUILDS["node"]) for one in prepare.NODES]
)
def test_node(wine: Wine, shell: dict[str, str], version: str) -> None:
    package = wine.drive / "node_modules/tenure-client"
    shutil.copytree(rig.ROOT / "clients/node/dist/node", package / "dist/node", dirs_exist_ok=True)
    shutil.copy(rig.ROOT / "clients/node/package.json", package)
    output = wine.run(
        CACHE / f"nodejs-{version}/node.exe", "--test-reporter=tap", "programs/client.mjs", **shell
    )
    assert "# fail 0" in output


@pytest.mark.prepare(call=prepare.build_go)
def test_go(wine: Wine, shell: dict[str, str]) -> None:
    library = wine.drive / "windows/system32/bcryptprimitives.dll"
    if not library.exists():
        shutil.copy(CACHE / library.name, library)
    assert "--- PASS" in wine.run(CACHE / "go.exe", "-test.v", **shell)


@pytest.mark.prepare(call=install_go)
@pytest.mark.parametrize(("system", "architecture"), [("windows", "amd64"), ("darwin", "arm64")])
def test_go_compiles(system: str, architecture: str) -> None:
    prepare.go(system, architecture, "build", "-o", "/dev/null", "./internal/driver")
    prepare.go(system, architecture, "vet", "./internal/...", "./tenuretest")
