"""Real clusters that serve etcd's API: etcd itself, and Tenure with each store."""

import contextlib
import os
import shutil
import signal
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any

from rig import ROOT, Cluster, Member, Tenure, delayed, run


def install_etcd() -> None:
    """Puts etcd and etcdctl 3.5 in PATH. If they are missing, unpacks Debian 13's packages."""

    def is_installed() -> bool:
        commands = [("etcd", "--version"), ("etcdctl", "version")]
        return all(shutil.which(each[0]) and "ersion: 3.5." in run(*each) for each in commands)

    if is_installed():
        return
    folder = ROOT / "target/etcd"
    os.environ["PATH"] = f"{folder}/usr/bin:{os.environ['PATH']}"
    if not is_installed():
        script = 'source debian.sh; unpack_debian "$0" etcd-server etcd-client'
        run("bash", "-euc", script, folder, cwd=Path(__file__).parent)
    assert is_installed(), f"delete {folder}, and put etcd and etcdctl 3.5 in PATH"


def post(member: Member, path: str, body: Any) -> Any:
    """Makes one call to the JSON gateway. Returns None if it fails."""
    status, response = member.etcd(path, body)
    return response if status == 200 else None


@contextlib.contextmanager
def paused(*members: Member) -> Iterator[None]:
    """Suspends the processes. Their connections stay open."""
    for member in members:
        os.kill(member.pid, signal.SIGSTOP)
    try:
        yield
    finally:
        for member in members:
            os.kill(member.pid, signal.SIGCONT)


class EtcdMember(Member):
    def launch(self) -> None:
        self.spawn(["etcd", *self.flags])

    def is_leader(self) -> bool:
        status = post(self, "/v3/maintenance/status", {})
        return bool(status and status.get("leader") == status["header"]["member_id"])


class Etcd(Cluster):
    """A serving cluster of the etcd in PATH. The options are those of `Tenure`."""

    def __init__(
        self,
        stack: contextlib.ExitStack,
        size: int = 1,
        *,
        on_disk: bool = False,
        round_trip: float = 0,
    ) -> None:
        super().__init__(stack, on_disk=on_disk)
        self.members = [
            EtcdMember(stack, self.folder, number=n + 1, etcd=True) for n in range(size)
        ]
        advertised = {each: delayed(stack, each.peer_address, round_trip) for each in self.members}
        peers = ",".join(f"m{each.number}=http://{advertised[each]}" for each in self.members)
        for member in self.members:
            url = member.etcd_url
            member.flags = [
                *(f"--name=m{member.number}", f"--data-dir={member.number}"),
                *(f"--listen-client-urls={url}", f"--advertise-client-urls={url}"),
                f"--listen-peer-urls=http://{member.peer_address}",
                f"--initial-advertise-peer-urls=http://{advertised[member]}",
                *(f"--initial-cluster={peers}", "--log-level=warn"),
            ]
            if not on_disk:
                member.flags.append("--unsafe-no-fsync")
        self.start()


#: A test that fails on the `control` has a fault of its own.
CLUSTERS: dict[str, Callable[[contextlib.ExitStack], Cluster]] = {
    "single": lambda stack: Tenure(stack, etcd=True),
    "raft": lambda stack: Tenure(stack, 3, etcd=True),
    "postgres": lambda stack: Tenure(stack, 3, etcd=True, on_postgres=True),
    "tls": lambda stack: Tenure(stack, 3, etcd=True, secure=True, hosts="127.0.0.1,localhost"),
    "control": lambda stack: Etcd(stack, 3),
}
