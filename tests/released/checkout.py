"""The repository that these tests are in, and the sources of its earlier releases."""

from __future__ import annotations

import os
import pathlib
import subprocess
import unittest

ROOT = pathlib.Path(__file__).resolve().parents[2]


def run(
    *command: str | pathlib.Path, cwd: pathlib.Path = ROOT, env: dict[str, str] | None = None
) -> str:
    """Runs a command that must succeed, and returns its stdout."""
    done = subprocess.run(command, cwd=cwd, env=env, capture_output=True, text=True, check=False)
    assert done.returncode == 0, (
        f"{command} exited with {done.returncode}:\n{done.stdout}{done.stderr}"
    )
    return done.stdout


def extract(commit: str, path: str, folder: pathlib.Path) -> pathlib.Path:
    """Copies `path` of an earlier commit to below `folder`. Skips the test in a shallow clone that
    lacks the commit, and reports the skip in the file that TENURE_SKIPPED names."""
    is_shallow = run("git", "rev-parse", "--is-shallow-repository").strip() == "true"
    if is_shallow and not run("git", "rev-parse", "--revs-only", f"{commit}^{{commit}}"):
        reason = f"{path} of {commit}: this clone lacks the commit; fetch the whole history"
        if skipped := os.environ.get("TENURE_SKIPPED"):
            with open(skipped, "a") as file:
                print(reason, file=file)
        raise unittest.SkipTest(reason)
    run("git", "archive", f"--output={folder}/source.tar", commit, path)
    run("tar", "--extract", "--file", "source.tar", cwd=folder)
    return folder / path
