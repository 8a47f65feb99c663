"""A CPU limit like a container's, with cgroup v1 or v2."""

import contextlib
import errno
import os
import signal
import threading
from collections.abc import Iterator
from pathlib import Path

from .waiting import until

MOUNT = Path("/sys/fs/cgroup")
#: The default of the kernel and of Kubernetes.
PERIOD_US = 100_000


@contextlib.contextmanager
def cpu_limit(pid: int, cores: float = 0.25) -> Iterator[None]:
    """Limits a process, and the children that it starts inside the block, to `cores` in total.

    If this user cannot create a cgroup with a quota, signals stop the process for the rest of each
    period instead. They do not reach its children.
    """
    home, is_v1 = _cgroup_of(pid)
    parent = home if is_v1 else _parent_with_quotas(home)
    if parent is None or not os.access(parent, os.W_OK):
        with _stopping_periodically(pid, cores):
            yield
        return
    group = parent / f"tenure-test-{os.urandom(4).hex()}"
    group.mkdir()
    try:
        quota_us = round(cores * PERIOD_US)
        if is_v1:
            (group / "cpu.cfs_period_us").write_text(str(PERIOD_US))
            (group / "cpu.cfs_quota_us").write_text(str(quota_us))
        else:
            (group / "cpu.max").write_text(f"{quota_us} {PERIOD_US}")
        (group / "cgroup.procs").write_text(str(pid))
        yield
    finally:
        until(f"{group} to be empty", lambda: _try_remove(group, home))


@contextlib.contextmanager
def _stopping_periodically(pid: int, share: float) -> Iterator[None]:
    period = PERIOD_US / 1e6
    ended = threading.Event()

    def throttle() -> None:
        with contextlib.suppress(ProcessLookupError):
            while not ended.wait(share * period):
                os.kill(pid, signal.SIGSTOP)
                ended.wait((1 - share) * period)
                os.kill(pid, signal.SIGCONT)

    thread = threading.Thread(target=throttle)
    thread.start()
    try:
        yield
    finally:
        ended.set()
        thread.join()


def _cgroup_of(pid: int) -> tuple[Path, bool]:
    """The folder of the cgroup that controls the process's CPU time, and whether it is of v1."""
    entries = [line.split(":", 2) for line in Path(f"/proc/{pid}/cgroup").read_text().splitlines()]
    paths = {name: path for _, names, path in entries for name in names.split(",")}
    is_v1 = "cpu" in paths
    root = MOUNT / "cpu" if is_v1 else MOUNT
    folder = root / paths["cpu" if is_v1 else ""].lstrip("/")
    # A container may see its path on the host, although its own cgroup is mounted as the root.
    return folder if folder.is_dir() else root, is_v1


def _parent_with_quotas(home: Path) -> Path | None:
    """In v2, only the root or a cgroup without processes can give quotas to its children."""
    for folder in (home, *home.parents):
        controllers = folder / "cgroup.subtree_control"
        if controllers.exists() and "cpu" in controllers.read_text().split():
            return folder
    return None


def _try_remove(group: Path, home: Path) -> bool:
    for pid in (group / "cgroup.procs").read_text().split():
        with contextlib.suppress(ProcessLookupError):
            (home / "cgroup.procs").write_text(pid)
    try:
        group.rmdir()
    except OSError as error:
        # A process has just forked, or is exiting.
        if error.errno == errno.EBUSY:
            return False
        raise
    return True
