"""One server process of etcd or Tenure on loopback. It keeps its addresses across restarts."""

import contextlib
import http.client
import json
import os
import signal
import socket
import ssl
import subprocess
from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import Any

from servers import WAIT_SECONDS_MAX, wait_for

#: Servers and programs must not read the settings of the user's own clusters, or use a proxy.
ENVIRONMENT = {
    name: value
    for name, value in os.environ.items()
    if not name.startswith(("TENURE_", "ETCD")) and not name.lower().endswith("_proxy")
}


def reserve_address(stack: contextlib.ExitStack) -> str:
    """An address that a server can listen on, and that stays reserved while the server is down."""
    reservation = stack.enter_context(socket.socket())
    reservation.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
    reservation.bind(("127.0.0.1", 0))
    return f"127.0.0.1:{reservation.getsockname()[1]}"


class Member:
    """A member of a `clusters.Cluster`. It is killed when the stack closes."""

    def __init__(self, stack: contextlib.ExitStack, folder: Path, number: int) -> None:
        self.number = number
        #: HOST:PORT of etcd's API.
        self.address = reserve_address(stack)
        #: HOST:PORT of Tenure's own API. A member of etcd does not use it.
        self.native_address = reserve_address(stack)
        self.peer_address = reserve_address(stack)
        self.log = folder / f"{number}.log"
        #: The operator's TLS settings, if the member has TLS.
        self.tls: ssl.SSLContext | None = None
        self.command: Sequence[str] = ()
        self.variables: Mapping[str, str] = {}
        self._process: subprocess.Popen[bytes] | None = None
        stack.callback(self.kill)

    @property
    def url(self) -> str:
        """The URL of etcd's API."""
        return f"{'https' if self.tls else 'http'}://{self.address}"

    @property
    def port(self) -> int:
        """The port of etcd's API."""
        return int(self.address.rpartition(":")[2])

    @property
    def pid(self) -> int:
        assert self._process is not None, f"member {self.number} is not running"
        return self._process.pid

    @property
    def is_running(self) -> bool:
        return self._process is not None and self._process.poll() is None

    def start(self) -> None:
        """Starts the process, and does not wait for it: it may need other members to serve."""
        assert not self.is_running, f"member {self.number} is running already"
        with self.log.open("ab") as log:
            self._process = subprocess.Popen(
                self.command,
                cwd=self.log.parent,
                env={**ENVIRONMENT, **self.variables},
                stdin=subprocess.DEVNULL,
                stdout=log,
                stderr=log,
            )

    def kill(self) -> None:
        """Sends SIGKILL, and waits for the exit."""
        self._end(signal.SIGKILL)

    def stop(self) -> None:
        """Sends SIGTERM, and waits for the exit."""
        self._end(signal.SIGTERM)

    def restart(self) -> None:
        """Stops the member if it runs, starts it, and waits until it serves."""
        self.stop()
        self.start()
        self.wait_until_serving()

    def wait_until_serving(self) -> None:
        """Waits until the member answers a linearizable read of etcd's API."""

        def serves() -> Any:
            assert self.is_running, f"member {self.number} exited: {self.log.read_text()[-2_000:]}"
            return self.post("/v3/kv/range", {"key": "AA=="})

        wait_for(f"member {self.number} to serve", serves)

    def post(self, path: str, body: Any) -> Any:
        """Makes one call to the JSON gateway. Returns None if it fails."""
        return self._request(self.address, "POST", path, json.dumps(body))

    def get_native(self, path: str) -> Any:
        """Makes one GET on Tenure's own API. Returns None if it fails."""
        return self._request(self.native_address, "GET", path, None)

    def _request(self, address: str, method: str, path: str, body: str | None) -> Any:
        connection = (
            http.client.HTTPSConnection(address, timeout=10, context=self.tls)
            if self.tls
            else http.client.HTTPConnection(address, timeout=10)
        )
        with contextlib.closing(connection):
            try:
                connection.request(method, path, body)
                response = connection.getresponse()
                return json.load(response) if response.status == 200 else None
            except (OSError, http.client.HTTPException):
                return None

    def _end(self, how: signal.Signals) -> None:
        if self._process is not None:
            self._process.send_signal(how)
            self._process.wait(WAIT_SECONDS_MAX)
            self._process = None
