"""Real clusters that serve etcd's API: etcd itself, and Tenure with each store.

A constructor returns when all members serve. A cluster ends with its `ExitStack`.
"""

import abc
import contextlib
import os
import secrets
import shutil
import ssl
import subprocess
import tempfile
from collections.abc import Callable, Mapping, Sequence
from pathlib import Path

from members import ENVIRONMENT, Member
from servers import Database, Postgres, wait_for

MEMORY = Path("/dev/shm")
#: Each member of etcd allocates 128 MB for its log. A container's /dev/shm is often smaller.
MEMORY_BYTES_MIN = 2 << 30


class Cluster(abc.ABC):
    def __init__(self, stack: contextlib.ExitStack, size: int) -> None:
        # These tests cut no power, so they need not wait for a disk.
        is_roomy = MEMORY.is_dir() and shutil.disk_usage(MEMORY).free >= MEMORY_BYTES_MIN
        folder = tempfile.TemporaryDirectory(
            prefix="tenure-etcd-", dir=MEMORY if is_roomy else None
        )
        self.folder = Path(stack.enter_context(folder))
        self.members = [Member(stack, self.folder, number + 1) for number in range(size)]

    @property
    def urls(self) -> list[str]:
        return [member.url for member in self.members]

    def leader(self) -> Member:
        """Waits until a running member reports that it leads."""
        return wait_for("a leader", lambda: next(filter(self._leads, self._running()), None))

    def follower(self) -> Member:
        """A running member that does not lead. In a cluster of one, this is the leader."""
        leader = self.leader()
        if len(self.members) == 1:
            return leader
        return next(member for member in self._running() if member is not leader)

    def start(self) -> None:
        """Starts the members that are down, and waits until all members serve."""
        for member in self.members:
            if not member.is_running:
                member.start()
        for member in self.members:
            member.wait_until_serving()

    def logs(self) -> str:
        """The end of each member's log, for the report of a failure."""
        logs = [member.log for member in self.members]
        return "\n".join(f"{log.name}:\n{log.read_text()[-1_500:]}" for log in logs)

    def _running(self) -> list[Member]:
        return [member for member in self.members if member.is_running]

    @abc.abstractmethod
    def _leads(self, member: Member) -> bool: ...


class Etcd(Cluster):
    """The etcd in PATH, which `run` has checked to be version 3.5."""

    def __init__(
        self, stack: contextlib.ExitStack, size: int = 1, *, flags: Sequence[str] = ()
    ) -> None:
        super().__init__(stack, size)
        peers = ",".join(f"m{each.number}=http://{each.peer_address}" for each in self.members)
        for member in self.members:
            peer = f"http://{member.peer_address}"
            member.command = [
                *("etcd", f"--name=m{member.number}", f"--data-dir={member.number}"),
                *(f"--listen-client-urls={member.url}", f"--advertise-client-urls={member.url}"),
                *(f"--listen-peer-urls={peer}", f"--initial-advertise-peer-urls={peer}"),
                *(f"--initial-cluster={peers}", "--unsafe-no-fsync", "--log-level=warn", *flags),
            ]
        self.start()

    def _leads(self, member: Member) -> bool:
        status = member.post("/v3/maintenance/status", {})
        return bool(status and status.get("leader") == status["header"]["member_id"])


class Tenure(Cluster):
    """Tenure with the etcd port, on Raft or, with `on_postgres`, on a PostgreSQL of its own.

    With `secure`, the members have TLS and authenticate their clients. `variables` has settings,
    such as TENURE_ETCD_CLIENT_URLS. `launcher` goes before each member's command.
    """

    def __init__(
        self,
        stack: contextlib.ExitStack,
        size: int = 1,
        *,
        on_postgres: bool = False,
        secure: bool = False,
        variables: Mapping[str, str] | None = None,
        launcher: Sequence[str] = (),
    ) -> None:
        assert not (secure and on_postgres), "the rig has no secure setup for PostgreSQL"
        store = Database(Postgres(stack), "postgres").url if on_postgres else None
        super().__init__(stack, size)
        #: With `secure`: the clients' CA, and the operator's certificate and key.
        self.ca = self.folder / "1/ca/client.crt"
        self.certificate = self.folder / "1/operator/admin.crt"
        self.key = self.folder / "1/operator/admin.key"
        self._access: dict[str, str] = {}
        voters = ",".join(f"{member.number}={member.peer_address}" for member in self.members)
        identity = secrets.token_hex(16)
        if secure:
            self._create_certificates(voters)
        for member in self.members:
            if secure:
                flags = [f"--config={member.number}/tenure.toml"]
            elif store:
                flags = ["--dev", f"--store={store}"]
            else:
                flags = ["--dev", f"--data={member.number}", f"--member={member.number}"]
                flags += [f"--cluster={identity}", f"--peer-voters={voters}"]
            member.command = [
                *(*launcher, os.environ["TENURE_BIN"], "serve", "--allow-volatile-data", *flags),
                *(f"--listen={member.native_address}", f"--peer-listen={member.peer_address}"),
                f"--etcd-listen={member.address}",
            ]
            member.variables = variables or {}
        self.start()

    def operate(self, *arguments: str) -> str:
        """Runs `tenure ARGUMENTS` as the operator, and returns its output. It must succeed."""
        scheme = "https://" if self._access else ""
        endpoints = ",".join(scheme + member.native_address for member in self._running())
        return self._run(*arguments, TENURE_ENDPOINTS=endpoints, **self._access)

    def new_token(self, name: str, role: str = "app-admin", namespace: str = "etcd") -> str:
        """With `secure`: creates a token, which etcd's clients send as their password."""
        file = self.folder / f"{name}.token"
        scope = (f"--role={role}", f"--namespace={namespace}")
        self.operate("token", "create", name, *scope, f"--out={file}")
        return file.read_text().strip()

    def _leads(self, member: Member) -> bool:
        status = member.get_native("/v1/status")
        return bool(status and status.get("leader") == status["member"])

    def _create_certificates(self, voters: str) -> None:
        self._run("init", "1", "--host=127.0.0.1", f"--voters={voters}")
        for number in range(2, len(self.members) + 1):
            self._run("init", str(number), "--host=127.0.0.1", f"--node={number}", "--from=1")
        files = {"TENURE_CA": self.ca, "TENURE_CERT": self.certificate, "TENURE_KEY": self.key}
        self._access = {name: str(path) for name, path in files.items()}
        tls = ssl.create_default_context(cafile=self.ca)
        tls.verify_flags &= ~ssl.VERIFY_X509_STRICT
        tls.load_cert_chain(self.certificate, self.key)
        for member in self.members:
            member.tls = tls

    def _run(self, *arguments: str, **variables: str) -> str:
        done = subprocess.run(
            [os.environ["TENURE_BIN"], *arguments],
            cwd=self.folder,
            env=ENVIRONMENT | variables,
            capture_output=True,
            text=True,
            check=False,
        )
        assert done.returncode == 0, f"tenure {' '.join(arguments)}: {done.stderr}"
        return done.stdout


#: The clusters by the names that options use. `etcd` is the control: a test must pass on it too.
CLUSTERS: dict[str, Callable[[contextlib.ExitStack], Cluster]] = {
    "single": Tenure,
    "raft": lambda stack: Tenure(stack, 3),
    "postgres": lambda stack: Tenure(stack, 3, on_postgres=True),
    "etcd": lambda stack: Etcd(stack, 3),
}
