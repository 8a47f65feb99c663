"""The downloads and builds that the tests need, and the markers that ask for them."""

import os
import platform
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
NPM_TOOLS = CACHE / "npm"


def pack(name: str, *programs: str) -> str:
    """Makes a trial release, and returns its folder."""
    # Some tests build another package, with the same settings.
    os.environ.update(COMPRESSION="1", PROJECT_ADDRESS=ADDRESS)
    variables = {"OUT": str(CACHE / name), "PYTHONPATH": ""}
    return run(ROOT / "deploy/release", VERSION, ADDRESS, *programs, env=variables).strip()


def build_release() -> None:
    os.environ["RELEASE_FOLDER"] = pack("release", TENURE_BIN)
    wheel = CACHE / "wheel"
    shutil.rmtree(wheel, ignore_errors=True)
    run(sys.executable, "-m", "pip", "install", "--target", wheel, released("tenure-*.whl"))


def build_all_platforms() -> None:
    # The caller may name a real release.
    if os.environ.get("ALL_PLATFORMS_FOLDER"):
        return
    run(ROOT / "deploy/prerequisites")
    compiler = ROOT / "deploy/compile"
    programs = [run(compiler, it, "dev").strip() for it in run(compiler, "--list").split()]
    os.environ["ALL_PLATFORMS_FOLDER"] = pack("all-platforms", *programs)


def build_debian_root() -> None:
    """The root has this machine's Debian release, because the binary needs this machine's glibc."""
    if (CACHE / "debian").exists():
        return
    draft = CACHE / "debian.new"
    shutil.rmtree(draft, ignore_errors=True)
    draft.mkdir(parents=True)
    codename = platform.freedesktop_os_release()["VERSION_CODENAME"]
    flags = ("--variant=minbase", "--include=systemd,logrotate")
    run("unshare", "--mount", "debootstrap", *flags, codename, draft)
    draft.rename(CACHE / "debian")


def build_tools_root() -> None:
    build_debian_root()
    packages = ("docker.io", "docker-compose", "npm", "pipx")
    run(HERE / "tools-root", CACHE / "debian", CACHE / "tools", *packages)


def build_ansible_root() -> None:
    build_debian_root()
    packages = ("ansible-core", "openssh-server", "python3-apt", "sudo", "xz-utils")
    run(HERE / "tools-root", CACHE / "debian", CACHE / "ansible", *packages)


def install_go() -> None:
    folder = run(ROOT / "clients/go/run", "toolchain").strip()
    os.environ["PATH"] = f"{folder}:{os.environ['PATH']}"


def install_npm_tools() -> None:
    flags = ("--ignore-scripts", "--no-audit", "--prefer-offline")
    packages = ("verdaccio@6.1.6", "pnpm@9.15.9", "@yarnpkg/cli-dist@4.19.0")
    run("npm", "install", *flags, "--prefix", NPM_TOOLS, *packages)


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
WITH_RELEASE = [*ISOLATED, pytest.mark.prepare(call=build_release)]
WITH_ALL_PLATFORMS = [*ISOLATED, pytest.mark.prepare(call=build_all_platforms)]
#: These tests keep the network. Their servers have a machine of their own, or a free port.
WITH_REGISTRIES = [
    pytest.mark.exclusive,
    pytest.mark.namespaces(network=False),
    pytest.mark.prepare(call=build_release),
]
