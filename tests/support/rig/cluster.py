"""A cluster of real members, with either store, and with or without TLS."""

import contextlib
import secrets
import ssl
from collections.abc import Mapping, Sequence
from pathlib import Path

from .delay import delayed
from .environment import TENURE_BIN, run_tenure
from .member import Member
from .postgres import Postgres
from .process import new_folder
from .waiting import until


class Cluster:
    """What a cluster of Tenure has in common with one of etcd.

    Tests cut no power, so the members wait for a disk only with `on_disk`.
    """

    def __init__(self, stack: contextlib.ExitStack, *, on_disk: bool = False) -> None:
        self.folder = new_folder(stack, in_memory=not on_disk)
        self.members: list[Member] = []

    def running(self) -> list[Member]:
        return [member for member in self.members if member.is_running]

    def leader(self) -> Member:
        """Waits until a running member reports that it leads."""
        return until("a leader", lambda: next((m for m in self.running() if m.is_leader()), None))

    def follower(self) -> Member:
        """A running member that does not lead. In a cluster of one, this is the leader."""
        leader = self.leader()
        if len(self.members) == 1:
            return leader
        return next(member for member in self.running() if member is not leader)

    def start(self) -> None:
        """Starts the members that are down, and waits until all members serve."""
        for member in self.members:
            if not member.is_running:
                member.launch()
        for member in self.members:
            member.wait_until_serving()

    def kill(self) -> None:
        for member in self.members:
            member.kill()

    def logs(self) -> str:
        """The end of each member's log, for the report of a failure."""
        logs = [member.log for member in self.members]
        return "\n".join(f"{log.name}:\n{log.read_text()[-1_500:]}" for log in logs)


class Tenure(Cluster):
    """A serving cluster, on Raft or, with `on_postgres`, on a PostgreSQL of its own.

    With `secure`, the members have certificates for `hosts`, and authenticate their clients.
    `round_trip` adds that many seconds between the members of a Raft cluster.
    Member N has its files in `folder / "N"`. The other options are those of `Member`.
    """

    def __init__(
        self,
        stack: contextlib.ExitStack,
        size: int = 1,
        *,
        on_postgres: bool = False,
        on_disk: bool = False,
        round_trip: float = 0,
        secure: bool = False,
        hosts: str = "127.0.0.1",
        etcd: bool = False,
        flags: Sequence[str] = (),
        variables: Mapping[str, str] = {},
        program: Sequence[str] = (TENURE_BIN,),
    ) -> None:
        self.database = Postgres(stack) if on_postgres else None
        super().__init__(stack, on_disk=on_disk)
        self.members = [
            Member(
                stack, self.folder, flags, number=n, etcd=etcd, variables=variables, program=program
            )
            for n in range(1, size + 1)
        ]
        self.is_secure = secure
        #: With `secure`: the clients' CA, and the operator's credentials.
        self.ca = self.folder / "1/ca/client.crt"
        self.certificate = self.folder / "1/operator/admin.crt"
        self.key = self.folder / "1/operator/admin.key"
        self.token_file = self.folder / "1/operator/admin.token"
        voters = ",".join(
            f"{member.number}={delayed(stack, member.peer_address, round_trip)}"
            for member in self.members
        )
        identity = secrets.token_hex(16)
        for member in self.members:
            member.flags.append(f"--peer-listen={member.peer_address}")
            if secure:
                self._initialize(member, hosts, voters)
            elif self.database:
                member.flags += ["--dev", f"--store={self.database.url}"]
            else:
                member.flags += ["--dev", f"--data={member.number}", f"--member={member.number}"]
                member.flags += [f"--cluster={identity}", f"--peer-voters={voters}"]
        self.start()

    @property
    def endpoints(self) -> str:
        """The value for TENURE_ENDPOINTS."""
        return self._endpoints(self.members)

    def operate(self, *words: str | Path) -> str:
        """Runs `tenure WORDS` as the operator, and returns its output. It must succeed."""
        access = {"TENURE_ENDPOINTS": self._endpoints(self.running())}
        if self.is_secure:
            files = {"TENURE_CA": self.ca, "TENURE_CERT": self.certificate, "TENURE_KEY": self.key}
            access |= {name: str(path) for name, path in files.items()}
        return run_tenure(*words, cwd=self.folder, env=access)

    def new_token(self, name: str, role: str, namespace: str) -> str:
        """With `secure`: creates a token, which is also in `folder / "NAME.token"`."""
        file = self.folder / f"{name}.token"
        scope = (f"--role={role}", f"--namespace={namespace}")
        self.operate("token", "create", name, *scope, f"--out={file}")
        return file.read_text().strip()

    def _endpoints(self, members: list[Member]) -> str:
        return ",".join(member.url.removeprefix("http://") for member in members)

    def _initialize(self, member: Member, hosts: str, voters: str) -> None:
        number = member.number
        store = f"--store={self.database.url}" if self.database else f"--voters={voters}"
        place = [store] if number == 1 else [f"--node={number}", "--from=1"]
        place += [f"--host={hosts}", f"--listen={member.address}"]
        run_tenure("init", str(number), *place, cwd=self.folder)
        member.flags.append(f"--config={number}/tenure.toml")
        member.tls = ssl.create_default_context(cafile=self.ca)
        member.tls.verify_flags &= ~ssl.VERIFY_X509_STRICT
        member.tls.load_cert_chain(self.certificate, self.key)
