"""Runs pytest as the selected tests declare in their markers: see tests/pytest.ini.

Workers and namespaces must exist before pytest collects, and downloads must come before both. So
this collects once by itself, prepares, and then starts one pytest for each batch: the tests
that declare the same namespaces and the same number of workers.
"""

import atexit
import contextlib
import functools
import io
import os
import signal
import subprocess
import sys
import tempfile
import traceback
from collections.abc import Callable

import pytest

from .environment import PROXIES, ROOT, SHELL, TENURE_BIN

ARGUMENTS = [f"--config-file={ROOT}/tests/pytest.ini", f"--rootdir={ROOT}", *sys.argv[1:]]
#: No process outlives these namespaces, nor does the shared memory of a killed one.
UNSHARE = ("unshare", "--pid", "--kill-child", "--mount-proc")
MOUNTS = "mount -t tmpfs none /dev/shm"
NETWORK = "ip link set lo up; mkdir -p /run/netns; mount -t tmpfs none /run/netns"


class Selection:
    """A plugin that takes the selected tests instead of running them."""

    def __init__(self) -> None:
        self.items: list[pytest.Item] = []

    @pytest.hookimpl(tryfirst=True)
    def pytest_runtestloop(self, session: pytest.Session) -> bool:
        if not session.config.option.collectonly:
            self.items = session.items
        return True


@functools.cache
def succeeds(preparation: Callable[[], object]) -> bool:
    try:
        preparation()
    except Exception:  # noqa: BLE001 (tests that do not need this preparation still run)
        traceback.print_exc()
        return False
    return True


def launcher(item: pytest.Item) -> tuple[str, ...]:
    marker = item.get_closest_marker("namespaces")
    if marker is None:
        return ()
    if marker.kwargs.get("network", True):
        return (*UNSHARE, "--net", "sh", "-ec", f'{MOUNTS}; {NETWORK}; "$@"', "sh")
    return (*UNSHARE, "sh", "-ec", f'{MOUNTS}; "$@"', "sh")


def workers(item: pytest.Item) -> int:
    marker = item.get_closest_marker("workers")
    return int(marker.args[0]) if marker else 1


def run(prefix: tuple[str, ...], count: int, items: list[pytest.Item]) -> int:
    groups = {str(item.get_closest_marker("xdist_group") or item.nodeid) for item in items}
    count = min(count, len(groups))
    with tempfile.NamedTemporaryFile("w") as batch:
        print(*(item.nodeid for item in items), sep="\n", file=batch, flush=True)
        command = [*prefix, sys.executable, "-P", "-m", "pytest", f"--batch={batch.name}"]
        command += [f"--numprocesses={count if count > 1 else 0}", *ARGUMENTS]
        with subprocess.Popen(command, env=SHELL | os.environ) as process:
            # Ctrl-C also reaches pytest, which needs time to end its servers.
            handler = signal.signal(signal.SIGINT, signal.SIG_IGN)
        signal.signal(signal.SIGINT, handler)
        return process.returncode


def main() -> int:
    # The suites that build their own binary still run.
    if not os.path.exists(TENURE_BIN):
        atexit.register(print, f"{TENURE_BIN} is missing: run `cargo build`, or set TENURE_BIN")
    selection = Selection()
    with contextlib.redirect_stdout(io.StringIO()) as output:
        code = pytest.main([*ARGUMENTS, "--numprocesses=0"], plugins=[selection])
    if not selection.items:
        print(output.getvalue(), end="")
        return code
    os.environ.update(PROXIES)
    batches: dict[tuple[tuple[str, ...], int], list[pytest.Item]] = {}
    unprepared = []
    for item in selection.items:
        if item.get_closest_marker("skip"):
            batches.setdefault(((), 1), []).append(item)
        elif all(succeeds(mark.kwargs["call"]) for mark in item.iter_markers("prepare")):
            batches.setdefault((launcher(item), workers(item)), []).append(item)
        else:
            unprepared.append(item)
    for (prefix, count), items in batches.items():
        code = run(prefix, count, items) or code
        if code == pytest.ExitCode.INTERRUPTED:
            break
    for item in unprepared:
        print(f"FAILED {item.nodeid}: its preparation failed")
    return 1 if unprepared else code


if __name__ == "__main__":
    sys.exit(main())
