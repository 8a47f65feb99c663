"""Downloads the Windows builds of Python and Node.js, and compiles the Go tests."""

import os
import shutil
import sys
from pathlib import Path

from rig import ROOT, run

from ..install.prepare import install_from_conda, install_go

CACHE = ROOT / "target/windows"
PROGRAMS = Path(__file__).with_name("programs")
#: The newest builds for Windows that conda-forge provides. They are older than the clients require.
PYTHONS = ("3.14",)
NODES = ("22",)
#: pip evaluates markers for Linux, and would omit colorama and cffi.
LIBRARIES = ("pytest==9.2.0", "freezegun==1.5.5", "gevent", "colorama", "cffi")


def install_runtime(name: str, version: str) -> Path:
    folder = CACHE / f"{name}-{version}"
    path = os.environ["PATH"]
    install_from_conda(folder, f"--platform=win-64 {name}={version}")
    os.environ["PATH"] = path  # Linux cannot run these programs.
    # micromamba puts pip there, and Wine could confuse it with `Lib`.
    shutil.rmtree(folder / "lib", ignore_errors=True)
    return folder


def install_pythons() -> None:
    # pip builds in the source folder.
    source = CACHE / "client"
    shutil.rmtree(source, ignore_errors=True)
    shutil.copytree(ROOT / "clients/python", source)
    for version in PYTHONS:
        target = install_runtime("python", version) / "Lib/site-packages"
        shutil.rmtree(target, ignore_errors=True)
        platform = ("--platform=win_amd64", f"--python-version={version}", "--only-binary=:all:")
        flags = (f"--target={target}", "--no-compile", "--ignore-requires-python")
        run(sys.executable, "-m", "pip", "install", *platform, *flags, source, *LIBRARIES)
        # `platform` works without this module, which calls a function that Wine 8.0 lacks.
        (target / "wine.pth").write_text("import sys; sys.modules['_wmi'] = None\n")


def install_nodes() -> None:
    for version in NODES:
        install_runtime("nodejs", version)


def go(system: str, architecture: str, *words: str | Path) -> None:
    """Runs Go in the client's module, for another platform."""
    variables = {"GOOS": system, "GOARCH": architecture, "CGO_ENABLED": "0", "GOPROXY": "off"}
    variables |= {"GOFLAGS": "-trimpath -buildvcs=false", "GOTOOLCHAIN": "local", "GOWORK": "off"}
    run("go", *words, cwd=ROOT / "clients/go", env=variables)


def build_go() -> None:
    install_go()
    go("windows", "amd64", "test", "-c", "-o", CACHE / "go.exe", PROGRAMS / "client_test.go")
    library = ("-m", "i386pep", "--shared", "--entry=0", "-o", CACHE / "bcryptprimitives.dll")
    run("ld", *library, PROGRAMS / "bcryptprimitives.def")
