"""The clean environment, and commands that run in it.

A test must not read the settings of the user's own clusters, or use a proxy. The import removes
those variables from `os.environ`, so that no test has to remember it.
"""

import os
import re
import subprocess
from pathlib import Path

ROOT = Path(__file__).resolve().parents[3]
SETTINGS = re.compile(r"(TENURE_|ETCD|PATRONI|PG).*|INVOCATION_ID|(?i:.*_proxy)")
#: The variables that were removed.
SHELL = {name: os.environ.pop(name) for name in list(os.environ) if SETTINGS.fullmatch(name)}
#: For commands that download packages.
PROXIES = {name: value for name, value in SHELL.items() if name.lower().endswith("_proxy")}
TENURE_BIN = os.path.abspath(SHELL.get("TENURE_BIN") or ROOT / "target/debug/tenure")
# The clients' test kits find the binary there.
os.environ["TENURE_BIN"] = TENURE_BIN
# Otherwise gRPC starts threads in each forked child, which can crash it before its exec.
os.environ["GRPC_ENABLE_FORK_SUPPORT"] = "0"


def run(*command: str | Path, cwd: Path | None = None, env: dict[str, str] | None = None) -> str:
    """Runs a command that must succeed, and returns its stdout. `env` adds variables."""
    return output_of(_attempt(command, cwd, env, timeout=None))


def run_tenure(
    *words: str | Path, cwd: Path | None = None, env: dict[str, str] | None = None
) -> str:
    """Runs `tenure WORDS`, which must succeed, and returns its stdout."""
    return output_of(attempt_tenure(*words, cwd=cwd, env=env))


def attempt_tenure(
    *words: str | Path, cwd: Path | None = None, env: dict[str, str] | None = None
) -> subprocess.CompletedProcess[str]:
    """Runs `tenure WORDS`, which may fail."""
    return _attempt((TENURE_BIN, *words), cwd, env, timeout=120)


def output_of(done: subprocess.CompletedProcess[str]) -> str:
    assert done.returncode == 0, (
        f"{done.args} exited with {done.returncode}:\n{done.stdout}{done.stderr}"
    )
    return done.stdout


def _attempt(
    command: tuple[str | Path, ...],
    cwd: Path | None,
    env: dict[str, str] | None,
    timeout: float | None,
) -> subprocess.CompletedProcess[str]:
    return subprocess.run(
        command,
        cwd=cwd,
        env=os.environ | (env or {}),
        capture_output=True,
        encoding="utf-8",
        timeout=timeout,
        check=False,
    )
