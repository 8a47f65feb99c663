"""Runs the command against a cluster, in the foreground or beside the test."""

import contextlib
import subprocess

import pytest
from rig import TENURE_BIN, Process, Starting, Tenure, attempt_tenure, new_folder

STORES = pytest.mark.parametrize("on_postgres", [False, True], ids=["raft", "postgres"])


def start(
    stack: contextlib.ExitStack, size: int = 1, *, on_postgres: bool = False, etcd: bool = False
) -> Tenure:
    with Starting():
        return Tenure(stack, size, on_postgres=on_postgres, etcd=etcd)


def attempt(endpoints: str, line: str) -> subprocess.CompletedProcess[str]:
    return attempt_tenure(*line.split(), env={"TENURE_ENDPOINTS": endpoints})


def claim(endpoints: str, line: str) -> int:
    """Runs a `claim` or an `acquire` that must succeed. Returns the token."""
    done = attempt(endpoints, line)
    assert done.returncode == 0, done.stderr
    return int(done.stdout.split()[0])


def spawn(stack: contextlib.ExitStack, endpoints: str, flags: str) -> Process:
    """Starts `tenure run FLAGS` with a command that prints `working` and never ends."""
    process = Process(stack, new_folder(stack) / "run.log")
    work = ["sh", "-c", "echo working; exec sleep 1000"]
    process.spawn([TENURE_BIN, "run", *flags.split(), "--", *work], {"TENURE_ENDPOINTS": endpoints})
    return process


def hold(stack: contextlib.ExitStack, endpoints: str, flags: str) -> Process:
    """Like `spawn`, but waits until the command works."""
    process = spawn(stack, endpoints, flags)
    process.wait_until(lambda output: "working" in output)
    return process
