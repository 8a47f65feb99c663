"""Compiles the Rust project of each release outside the workspace, as its users do.

Inside the workspace, a moved or renamed package would go unnoticed. cli/tests/released.rs runs the
programs.
"""

import pathlib
import re
import shutil
import unittest

import pytest
from rig import (
    PROXIES,
    ROOT,
    run,
)

PROJECTS = sorted(it.parent for it in ROOT.glob("tests/released/programs/*/*/Cargo.toml"))
# A fixed folder lets Cargo reuse its results, and its clone of the repository.
WORK = ROOT / "target/released"


@pytest.mark.slow
class RustProjects(unittest.TestCase):
    def check(self, kind: str, source: str) -> None:
        """Checks each project, with `source` in place of its relative paths."""
        self.assertGreaterEqual(len(PROJECTS), 5)
        for project in PROJECTS:
            with self.subTest(release=project.parent.name, project=project.name):
                copy = WORK / f"{project.parent.name}-{project.name}-{kind}"
                shutil.rmtree(copy, ignore_errors=True)
                shutil.copytree(project / "src", copy / "src")
                manifest = (project / "Cargo.toml").read_text()
                manifest, replaced = re.subn(r'path = "(?:\.\./){5}(.+?)"', source, manifest)
                self.assertGreater(replaced, 0)
                (copy / "Cargo.toml").write_text(manifest)
                # Cargo keeps the versions of this file, and drops the packages that are not used.
                shutil.copy(ROOT / "Cargo.lock", copy)
                # With the workspace's folder and profile, some libraries are already compiled.
                cargo = {
                    "CARGO_TARGET_DIR": str(ROOT / "target"),
                    "CARGO_PROFILE_DEV_DEBUG": "false",
                }
                run("cargo", "check", "--quiet", cwd=copy, env=PROXIES | cargo)

    def test_dependencies_by_path(self) -> None:
        self.check("path", rf'path = "{ROOT}/\1"')

    def test_dependencies_by_git(self) -> None:
        self.check("git", f'git = "{commit_working_tree().as_uri()}"')


def commit_working_tree() -> pathlib.Path:
    """Commits the files to a separate repository, because Cargo sees no uncommitted changes."""
    repository = WORK / "repository.git"
    run("git", "init", "--quiet", "--bare", repository)
    git = ["git", "-C", str(ROOT), f"--git-dir={repository}", f"--work-tree={ROOT}"]
    run(*git, "add", "--all")
    if run(*git, "status", "--porcelain"):
        author = ["-c", "user.name=test", "-c", "user.email=test@example.org"]
        run(*git, *author, "commit", "--no-verify", "--no-gpg-sign", "--message=The working tree")
    return repository
