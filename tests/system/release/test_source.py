"""From `git clone` to a first lease, with `cargo install`. It builds the last commit."""

import os
import shutil
import tempfile
import time
from pathlib import Path

import pytest
from rig import ROOT, run

from ..install.prepare import ISOLATED
from ..install.support import CACHE
from ..install.test_first_lease import CLAIM, FirstLeaseCase

INSTALLED = CACHE / "source"


def install() -> None:
    shutil.rmtree(INSTALLED, ignore_errors=True)
    with tempfile.TemporaryDirectory() as work:
        clone = Path(work, "tenure")
        # The second installation reuses the compiled libraries of the first.
        cargo = ("env", f"CARGO_TARGET_DIR={work}/target", "cargo", "install", "--locked")
        start = time.monotonic()
        run("git", "clone", ROOT, clone)
        run(*cargo, "--git", clone.as_uri(), "tenure", "--root", INSTALLED / "git", cwd=Path(work))
        seconds = time.monotonic() - start
        print(f"git clone and cargo install: {seconds:.0f} s on {os.cpu_count()} cores", flush=True)
        run(*cargo, "--path", "cli", "--root", INSTALLED / "path", cwd=clone)


pytestmark = [*ISOLATED, pytest.mark.prepare(call=install)]


class CargoInstall(FirstLeaseCase):
    def test_from_git(self) -> None:
        self.sh(f"ln -sf '{INSTALLED}/git/bin/tenure' bin; test -x bin/tenure")
        self.assert_survives_a_restart(CLAIM)

    def test_from_a_path(self) -> None:
        self.sh(f"ln -sf '{INSTALLED}/path/bin/tenure' bin; test -x bin/tenure")
        self.assert_survives_a_restart(CLAIM)
