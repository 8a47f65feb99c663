"""The downloads and builds that the tests need, and the markers that ask for them."""

import os
import shutil
import sys
import tomllib
from pathlib import Path

import pytest
from rig import ROOT, TENURE_BIN, run

from .support import CACHE, HERE, released

#: A reserved domain. With the ending .git, `go get` asks git instead of a web server.
ADDRESS = "git.example.org/team/tenure.git"
VERSION = tomllib.loads((ROOT / "Cargo.toml").read_text())["workspace"]["package"]["version"]


def build_release() -> None:
    # Some tests build another package, with the same settings.
    os.environ.update(COMPRESSION="1", PROJECT_ADDRESS=ADDRESS)
    variables = {"OUT": str(CACHE / "release"), "PYTHONPATH": ""}
    folder = run(ROOT / "deploy/release", VERSION, ADDRESS, TENURE_BIN, env=variables)
    os.environ["RELEASE_FOLDER"] = folder.strip()
    wheel = CACHE / "wheel"
    shutil.rmtree(wheel, ignore_errors=True)
    run(sys.executable, "-m", "pip", "install", "--target", wheel, released("tenure-*.whl"))


def build_debian_root() -> None:
    run(HERE / "debian-root", CACHE / "debian")


def build_tools_root() -> None:
    packages = ("docker.io", "docker-compose", "npm", "pipx")
    run(HERE / "debian-root", CACHE / "tools", *packages)


def build_ansible_root() -> None:
    packages = ("ansible-core", "openssh-server", "python3-apt", "sudo", "xz-utils")
    run(HERE / "debian-root", CACHE / "ansible", *packages)


def install_go() -> None:
    folder = run(ROOT / "clients/go/run", "toolchain").strip()
    os.environ["PATH"] = f"{folder}:{os.environ['PATH']}"


def install_kubectl() -> None:
    if not shutil.which("kubectl"):
        install_from_conda(CACHE / "kubectl", "kubernetes-client")


def install_from_conda(folder: Path, packages: str) -> None:
    """Installs the packages unless `folder` has them, and puts their programs on the PATH."""
    record = folder / "installed.txt"
    if not record.exists() or record.read_text().strip() != packages:
        assert shutil.which("micromamba"), (
            f"install micromamba (https://mamba.readthedocs.io) to get {packages} from conda-forge"
        )
        shutil.rmtree(folder, ignore_errors=True)
        channel = ("--override-channels", "--channel", "conda-forge")
        run("micromamba", "create", "--yes", "--prefix", folder, *channel, *packages.split())
        record.write_text(packages)
    os.environ["PATH"] = f"{folder}/bin:{os.environ['PATH']}"


#: In namespaces of their own, the tests can use the default ports, and can leave no process behind.
ISOLATED = [pytest.mark.slow, pytest.mark.namespaces]
WITH_RELEASE = [*ISOLATED, pytest.mark.packaging, pytest.mark.prepare(call=build_release)]
#: These tests keep the network. Their servers have a machine of their own, or a free port.
WITH_REGISTRIES = [
    pytest.mark.packaging,
    pytest.mark.namespaces(network=False),
    pytest.mark.prepare(call=build_release),
]
