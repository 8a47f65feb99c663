"""Measures a cluster from outside, through the kernel and the database."""

import contextlib
import os
import re
from pathlib import Path

from rig import Tenure

#: The value of each series. A series is named `OWNER.RESOURCE`, such as `member1.memory`.
Sample = dict[str, int]


def measure(cluster: Tenure) -> Sample:
    sample = {}
    for member in cluster.members:
        assert member.is_running, cluster.logs()
        owner = f"member{member.number}"
        sizes = file_sizes(cluster.folder / str(member.number))
        log = sum(size for path, size in sizes.items() if path.parent.name == "log")
        sample[f"{owner}.memory"] = memory(member.pid)
        sample[f"{owner}.descriptors"] = len(os.listdir(f"/proc/{member.pid}/fd"))
        sample[f"{owner}.threads"] = len(os.listdir(f"/proc/{member.pid}/task"))
        sample[f"{owner}.other_files"] = sum(sizes.values()) - log
        if not cluster.database:
            sample[f"{owner}.log"] = log
    if cluster.database:
        # This leaves out the WAL, which PostgreSQL bounds by `max_wal_size`.
        size, connections = cluster.database.query(
            "SELECT pg_database_size(current_database()), count(*) FROM pg_stat_activity"
            " WHERE backend_type = 'client backend'"
        ).split("|")
        sample["database.tables"] = int(size)
        sample["database.connections"] = int(connections)
    return sample


def memory(pid: int) -> int:
    """The bytes of a process, without the pages of its program, which the kernel may drop."""
    status = Path(f"/proc/{pid}/status").read_text()
    return 1024 * sum(map(int, re.findall(r"(?:RssAnon|VmSwap):\s+(\d+)", status)))


def file_sizes(folder: Path) -> dict[Path, int]:
    sizes = {}
    for path in folder.rglob("*"):
        with contextlib.suppress(FileNotFoundError):
            sizes[path] = path.stat().st_size
    return sizes
