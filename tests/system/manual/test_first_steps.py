"""The README, the tutorial and the page on Python as printed, in a folder that stands for a built clone."""

import contextlib
import json
import re
import shutil
import signal
import sys
import tomllib

import pytest
from rig import ROOT, TENURE_BIN, run

from .reader import BLOCK, Reader

WHEELS = ROOT / "target/manual/wheels"
# A real build takes minutes. `test_cargo_run_selects_tenure` checks what cargo would start.
CARGO = '#!/bin/sh -e\ntest "$1 $2" = "run --"\nshift 2\nexec target/debug/tenure "$@"\n'
README = (ROOT / "README.md").read_text()
SCALE_TEST = re.compile(r"(?m)^\S*tenure compare .*\n")


def download_wheels() -> None:
    """The pages use the default port, so the tests have a network namespace and no registry."""
    client = tomllib.loads((ROOT / "clients/python/pyproject.toml").read_text())
    packages = client["build-system"]["requires"] + client["project"]["dependencies"]
    run(sys.executable, "-m", "pip", "download", "--dest", WHEELS, *packages)


@pytest.fixture
def reader(stack: contextlib.ExitStack) -> Reader:
    reader = Reader(stack)
    unused = shutil.ignore_patterns(".*", "build", "tests", "*.egg-info")
    shutil.copytree(ROOT / "clients/python", reader.folder / "clients/python", ignore=unused)
    (reader.folder / "target/debug").mkdir(parents=True)
    (reader.folder / "target/debug/tenure").symlink_to(TENURE_BIN)
    (reader.programs / "cargo").write_text(CARGO)
    (reader.programs / "cargo").chmod(0o755)
    (reader.programs / "python3").symlink_to(sys.executable)
    reader.type(f"export PIP_NO_INDEX=1 PIP_FIND_LINKS={WHEELS.as_uri()}")
    return reader


def test_cargo_run_selects_tenure() -> None:
    workspace = json.loads(run("cargo", "metadata", "--no-deps", "--format-version=1", cwd=ROOT))
    members = workspace["workspace_default_members"]
    packages = [package for package in workspace["packages"] if package["id"] in members]
    defaults = [package["default_run"] for package in packages if package["default_run"]]
    targets = [target for package in packages for target in package["targets"]]
    programs = [target["name"] for target in targets if "bin" in target["kind"]]
    assert (defaults or programs) == ["tenure"]


@pytest.mark.namespaces
@pytest.mark.prepare(call=download_wheels)
def test_readme_and_greeting(reader: Reader) -> None:
    output = reader.follow(SCALE_TEST.sub("", README))
    assert "I am the only one\n" in output
    assert re.search(r"I am the only one, with token \d+\n", output)

    greeting = reader.terminals[0].log.read_text()
    assert "dashboard is at http://127.0.0.1:7400" in greeting
    suggested = re.findall(r"(?m)^  ((?:tenure|curl) .*)", greeting)
    assert len(suggested) == 2, greeting
    for line in suggested:
        reader.type(line)
    assert reader.run("curl -s localhost:7400/v1/x").endswith("}\n")


@pytest.mark.exclusive
def test_readme_scale_test(reader: Reader) -> None:
    (command,) = SCALE_TEST.findall(README)
    reader.run(f"ulimit -n 1024\nPATH=/nonexistent {command}")
    assert "claims.svg" in (reader.folder / "comparison/index.html").read_text()
    figure = (reader.folder / "comparison/claims.svg").read_text()
    assert "Tenure" in figure
    assert "Juju" not in figure, "a figure has only systems that ran on this machine"


@pytest.mark.namespaces
@pytest.mark.prepare(call=download_wheels)
def test_tutorial(reader: Reader) -> None:
    page = (ROOT / "docs/guide/tutorial.md").read_text()
    assert re.search(r"deploying with token \d+\n", reader.follow(page))

    _, alice, bob = reader.terminals
    bob.wait_until(lambda output: "leading" in output)
    bob.stop(signal.SIGKILL)
    alice.wait_until(lambda output: len(set(re.findall(r"leading with token \d+\n", output))) > 1)

    (dashboard,) = re.findall("<(http://.*?)>", page)
    assert "<html" in reader.run(f"curl --fail --location -H accept:text/html {dashboard}")


@pytest.mark.namespaces
def test_python_service(reader: Reader) -> None:
    page, _, tests = (ROOT / "docs/guide/python.md").read_text().partition("## Test it")
    (reader.programs / "tenure").symlink_to(TENURE_BIN)
    gunicorn = reader.programs / "gunicorn"
    gunicorn.write_text(
        f'#!/bin/sh\nPYTHONPATH=clients/python exec {sys.executable} -m gunicorn "$@"\n'
    )
    gunicorn.chmod(0o755)
    reader.type("tenure serve --dev")
    reader.follow(page.partition("## Start it elsewhere")[0])
    assert "charged with token" in reader.run("curl --fail -X POST localhost:8000/charge/a%0Ab")

    [(_, _, code)] = BLOCK.findall(tests)
    (reader.folder / "test_billing.py").write_text(f"from billing import app\n{code}")
    pytest_command = f"{sys.executable} -m pytest --disable-plugin-autoload -p tenure.testing"
    assert "2 passed" in reader.run(f"PYTHONPATH=clients/python {pytest_command} test_billing.py")
