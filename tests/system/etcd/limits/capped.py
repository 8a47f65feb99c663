"""A Tenure server under a memory cap, and the checks on its refusals."""

import contextlib
import os
import re
import signal
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path

from rig import TENURE_BIN, Tenure

from ..transports import PATIENCE, TRANSPORTS, Login, Transport
from ..wire import Json

MEMORY_BYTES_MAX = 1 << 30
#: The server's processor time for one refusal. Elapsed time would depend on the machine's load.
CPU_SECONDS_MAX = 2.0
EVERYTHING = {"key": b"\0", "range_end": b"\0"}


@dataclass(frozen=True)
class Error:
    code: int
    #: etcd's exact text, or the limit that a text of Tenure's own must name.
    text: str | int | None = None

    def check(self, response: Json, what: str) -> None:
        shown = f"{what}: expected {self}, got {str(response)[:300]}"
        assert response.get("code") == self.code, shown
        if isinstance(self.text, str):
            assert response["message"] == f"etcdserver: {self.text}", shown
        elif self.text is not None:
            assert re.search(rf"\b{self.text}\b", response["message"]), shown


class Server:
    def __init__(self, stack: contextlib.ExitStack, secure: bool = False) -> None:
        # Past this limit an allocation fails, which aborts the server.
        program = ["prlimit", f"--data={MEMORY_BYTES_MAX}", TENURE_BIN]
        self.cluster = Tenure(stack, secure=secure, etcd=True, program=program)
        self._stack, self._member = stack, self.cluster.members[0]
        self._process = Path(f"/proc/{self._member.pid}")
        assert str(MEMORY_BYTES_MAX) in (self._process / "limits").read_text()
        self.transports: dict[str, Transport] = {}
        self.log_in(self.cluster.new_token("first", "app-admin", "etcd") if secure else None)
        #: The most processor time that a refusal has taken, in seconds.
        self.slowest = 0.0

    @contextlib.contextmanager
    def paused(self) -> Iterator[None]:
        os.kill(self._member.pid, signal.SIGSTOP)
        try:
            yield
        finally:
            os.kill(self._member.pid, signal.SIGCONT)

    def log_in(self, token: str | None) -> None:
        login = Login(self.cluster.ca, token) if token else None
        address = self._member.etcd_address
        self.transports = {
            name: new(self._stack, address, login) for name, new in TRANSPORTS.items()
        }

    def call(self, method: str, request: Json, protocol: str = "grpc") -> Json:
        """Makes a call that must succeed."""
        response = self.transports[protocol].call(method, request)
        assert "code" not in response, f"{method} over {protocol}: {response}"
        return response

    def accepts(self, method: str, request: Json) -> None:
        for protocol in self.transports:
            self.call(method, request, protocol)

    def refuses(self, method: str, request: Json, error: Error) -> None:
        for protocol in self.transports:
            self.refuses_over(protocol, method, request, error)

    def refuses_over(self, protocol: str, method: str, request: Json | bytes, error: Error) -> None:
        """The call must fail quickly, and change nothing."""
        what, revision, began = f"{method} over {protocol}", self.revision(), self._cpu_seconds()
        error.check(self.transports[protocol].call(method, request), what)
        spent = self._cpu_seconds() - began
        self.slowest = max(self.slowest, spent)
        assert spent <= CPU_SECONDS_MAX, f"{what} took {spent:.1f} s of processor time"
        assert self.revision() == revision, f"{what} was refused, but changed a key"

    def watch(self, protocol: str, request: Json, count: int) -> list[Json]:
        """The first responses to a new watch."""
        stream = self.transports[protocol].open("Watch", [{"create_request": request}])
        with contextlib.closing(stream):
            return [stream.receive(PATIENCE) or {"silent": True} for _ in range(count)]

    def revision(self) -> int:
        return int(self.call("Range", {"key": b"none"})["header"]["revision"])

    def check_service(self) -> None:
        """Empties the keyspace. The same process must then serve both protocols."""
        self.call("DeleteRange", EVERYTHING)
        for protocol in self.transports:
            self.call("Put", {"key": b"probe"}, protocol)
            assert self.call("DeleteRange", {"key": b"probe"}, protocol)["deleted"] == "1"
        assert self._member.is_running

    def peak_megabytes(self) -> int:
        status = (self._process / "status").read_text()
        return int(status.partition("VmHWM:")[2].split()[0]) // 1024

    def _cpu_seconds(self) -> float:
        fields = (self._process / "stat").read_text().rpartition(")")[2].split()
        return (int(fields[11]) + int(fields[12])) / os.sysconf("SC_CLK_TCK")
