"""The package installs with pip, and needs no call that only Linux has."""

import contextlib
import os
import pathlib
import shutil
import subprocess
import sys
import tempfile
import unittest

from rig import PROXIES
from server import HERE, Server, ServerTest, without_loss

PROGRAM = """
import sys, tenure
with tenure.sync.connect(sys.argv[1]) as session, session.hold("a", holder="h") as guard:
    print(guard.is_held(), tenure.__file__)
"""


def run(*command: str | pathlib.Path, **variables: str) -> str:
    """The command's stdout and stderr. It must succeed."""
    ran = subprocess.run(
        command, env=os.environ | variables, capture_output=True, text=True, timeout=300
    )
    assert ran.returncode == 0, ran.stdout + ran.stderr
    return ran.stdout + ran.stderr


def package_files(folder: pathlib.Path) -> set[pathlib.Path]:
    files = (folder / "tenure").rglob("*")
    return {file.relative_to(folder) for file in files if file.suffix in (".py", ".typed")}


class Install(ServerTest):
    def setUp(self) -> None:
        self.folder = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        # A copy includes uncommitted changes, and keeps pip's build files out of the checkout.
        self.checkout = self.folder / "checkout"
        generated = shutil.ignore_patterns(".*", "__pycache__", "build", "*.egg-info")
        shutil.copytree(HERE.parent, self.checkout / "clients/python", ignore=generated)

    def install_and_use(self, source: str) -> None:
        target = self.folder / "packages"
        pip = (sys.executable, "-m", "pip")
        run(*pip, "install", "--no-compile", "--target", target, source, **PROXIES)
        self.assertEqual(package_files(target), package_files(HERE.parent))
        # -S and -P hide all other packages, so the wheel must declare its dependencies.
        said = run(sys.executable, "-SPc", PROGRAM, self.server.address, PYTHONPATH=str(target))
        self.assertEqual(said, f"True {target}/tenure/__init__.py\n")

    def test_wheel_installs_from_the_checkout(self) -> None:
        self.install_and_use(str(self.checkout / "clients/python"))

    def test_wheel_installs_from_a_git_url(self) -> None:
        author = ("-c", "user.name=test", "-c", "user.email=test@example.invalid")
        for command in (["init"], ["add", "."], ["commit", "--no-gpg-sign", "-m", "Test"]):
            run("git", "-C", self.checkout, *author, *command)
        self.install_and_use(f"git+{self.checkout.as_uri()}#subdirectory=clients/python")


class Portability(unittest.TestCase):
    def test_clock_tls_and_fork_work_without_linux_calls(self) -> None:
        server = Server(self.enterContext(contextlib.ExitStack()), secured=True)
        said = run(
            *(sys.executable, "-Wignore", HERE / "portable.py", f"https://{server.address}"),
            TENURE_CA=server.path("ca/client.crt"),
            TENURE_CERT=server.path("operator/admin.crt"),
            TENURE_KEY=server.path("operator/admin.key"),
        )
        self.assertEqual(without_loss(said), "False h\n")
