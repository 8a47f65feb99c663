"""One `tenure serve` on loopback, and the test's own access to it."""

import contextlib
import http.client
import json
import ssl
from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import Any, Self

from .environment import TENURE_BIN
from .process import Process, reserve_address
from .waiting import until


def request(
    address: str,
    method: str,
    path: str,
    body: Any = None,
    *,
    headers: Mapping[str, str] = {},
    tls: ssl.SSLContext | None = None,
    seconds: float = 10,
) -> tuple[int, Any]:
    """Makes one HTTP call. Returns the status, which is 0 without a response, and the body, which
    is parsed if it is JSON."""
    connection = (
        http.client.HTTPSConnection(address, timeout=seconds, context=tls)
        if tls
        else http.client.HTTPConnection(address, timeout=seconds)
    )
    if body is not None:
        body = json.dumps(body)
        headers = {"content-type": "application/json", **headers}
    with contextlib.closing(connection):
        try:
            connection.request(method, path, body, headers)
            response = connection.getresponse()
            text = response.read().decode()
        except (OSError, http.client.HTTPException) as error:
            return 0, repr(error)
    try:
        return response.status, json.loads(text)
    except ValueError:
        return response.status, text


class Member(Process):
    """A member that is not started yet. It keeps its addresses across restarts.

    `flags` name its data or configuration, relative to `folder`. `etcd` opens the etcd port.
    `first_start` lets its first start create a cluster.
    `program` is the binary, after a launcher such as `prlimit`, if any.
    """

    def __init__(
        self,
        stack: contextlib.ExitStack,
        folder: Path,
        flags: Sequence[str] = (),
        *,
        number: int = 1,
        token: str | None = None,
        etcd: bool = False,
        first_start: bool = False,
        variables: Mapping[str, str] = {},
        program: Sequence[str] = (TENURE_BIN,),
    ) -> None:
        super().__init__(stack, folder / f"member-{number}.log")
        self.number = number
        #: Each start reads these three.
        self.program = program
        self.flags = list(flags)
        self.variables = variables
        #: HOST:PORT of Tenure's own API, of etcd's API, and for `--peer-listen`.
        self.address = reserve_address(stack)
        self.etcd_address = reserve_address(stack)
        self.peer_address = reserve_address(stack)
        #: The credentials for the test's own calls. A member with TLS needs `tls`.
        self.token = token
        self.tls: ssl.SSLContext | None = None
        self._has_etcd = etcd
        self._is_first_start = first_start

    @property
    def url(self) -> str:
        return f"{'https' if self.tls else 'http'}://{self.address}"

    @property
    def etcd_url(self) -> str:
        return self.url.replace(self.address, self.etcd_address)

    def launch(self) -> None:
        """Starts the process, and does not wait for it."""
        command = [*self.program, "serve", "--allow-volatile-data", f"--listen={self.address}"]
        if self._has_etcd:
            command.append(f"--etcd-listen={self.etcd_address}")
        if self._is_first_start:
            command.append("--first-start")
            self._is_first_start = False
        self.spawn([*command, *self.flags], self.variables)

    def start(self) -> Self:
        """Starts the process, and waits until it listens. To serve, it may need other members."""
        self.launch()
        self.wait_until(lambda output: "listening on " in output)
        return self

    def restart(self) -> None:
        """Stops the member if it runs, starts it, and waits until it serves."""
        self.stop()
        self.launch()
        self.wait_until_serving()

    def wait_until_serving(self) -> None:
        """Waits until the member answers a linearizable read, on the etcd port if it has one."""
        if self._has_etcd:
            self.wait_until(lambda _: self.etcd("/v3/kv/range", {"key": "AA=="})[0] == 200)
        else:
            self.wait_until(lambda _: self.http("GET", "/v1/leases/default/ready")[0] == 200)

    def is_leader(self) -> bool:
        status, body = self.http("GET", "/v1/status")
        return status == 200 and body.get("leader") == body["member"]

    def http(
        self, method: str, path: str, body: Any = None, seconds: float = 10
    ) -> tuple[int, Any]:
        """Makes one `request` to Tenure's own API."""
        headers = {"authorization": f"Bearer {self.token}"} if self.token else {}
        return request(
            self.address, method, path, body, headers=headers, tls=self.tls, seconds=seconds
        )

    def etcd(self, path: str, body: Any) -> tuple[int, Any]:
        """Makes a `request` to etcd's JSON gateway. A token without a namespace uses `etcd`."""

        def post(path: str, body: Any, token: str | None) -> tuple[int, Any]:
            headers = {"authorization": token} if token else {}
            return request(self.etcd_address, "POST", path, body, headers=headers, tls=self.tls)

        response = post(path, body, self.token)
        if response[0] != 401:
            return response
        login = {"name": "keyspace=etcd", "password": self.token}
        status, answer = post("/v3/auth/authenticate", login, None)
        return post(path, body, answer["token"]) if status == 200 else (status, answer)

    def ask(self, path: str, body: Any = None) -> Any:
        """Repeats a GET, or a POST of `body`, while the cluster is unavailable. It must succeed."""

        def attempt() -> tuple[int, Any] | None:
            response = self.http("GET" if body is None else "POST", path, body)
            return response if 0 < response[0] < 500 else None

        status, answer = until(path, attempt)
        assert status == 200, f"{path}: {status} {answer}"
        return answer
