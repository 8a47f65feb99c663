"""Runs `tenure test-server`, and lets a test cause faults."""

import contextlib
import http.client
import json
import os
import select
import shutil
import signal
import subprocess
import sysconfig
import tempfile
import urllib.parse
from typing import Self

from .. import kit, sync
from ..namespace import from_environment
from ..outcome import refusal
from ..results import Fields
from ..session import Session

#: The longest wait for the server's start, a response, or its exit, in seconds.
PATIENCE_SECONDS = 30.0
_READY = "listening on "


class Server:
    """A server with temporary data on a free port of loopback, for `with`. It tells holders to
    extend every 100 ms, so they learn of a loss at once. While it runs, it replaces the cluster of
    each session that was created without endpoints.

    The binary is TENURE_BIN, or else that of the package `tenure-server`, or else `tenure` on the
    PATH. The methods block only briefly, so async tests may call them too."""

    def __init__(self) -> None:
        # The PATH lacks the scripts of a virtual environment that is not activated.
        packaged = shutil.which("tenure", path=sysconfig.get_path("scripts"))
        program = os.environ.get("TENURE_BIN") or packaged or "tenure"
        if (binary := shutil.which(program)) is None:
            raise FileNotFoundError(
                f"no test server was started, because {program!r} is not an executable: "
                "install the package tenure-server, put `tenure` on the PATH, or set TENURE_BIN"
            )
        self._session: sync.Session | None = None
        self._is_stopped = False
        with contextlib.ExitStack() as stack:
            log = stack.enter_context(tempfile.TemporaryFile("w+", errors="replace"))
            # The server exits when its stdin closes, so it does not outlive a killed test.
            self._process = subprocess.Popen(
                [binary, "test-server"], stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=log
            )
            stack.enter_context(self._process)
            stack.callback(self._terminate)
            assert self._process.stdout is not None
            is_ready = select.select([self._process.stdout], [], [], PATIENCE_SECONDS)[0]
            line = self._process.stdout.readline().decode(errors="replace") if is_ready else ""
            if not line.startswith(_READY):
                log.seek(0)
                raise RuntimeError(
                    f"`{binary} test-server` did not start; check that its version has this "
                    f"command. It printed: {(line + log.read()).strip() or 'nothing'}"
                )
            self._cleanup = stack.pop_all()
        #: `127.0.0.1:PORT`, for `connect`.
        self.endpoint = line.removeprefix(_READY).strip()
        self._kit = kit.Kit(self.endpoint)
        kit.running.append(self._kit)
        self._cleanup.callback(self._end_redirection)

    @property
    def session(self) -> sync.Session:
        """A session of `tenure.sync`, which closes with the server."""
        if self._session is None:
            self._session = sync.Session(self.connect())
        return self._session

    def connect(self) -> Session:
        """A new asyncio session, for `async with`."""
        return Session([self.endpoint])

    def lose(self, name: str, *, namespace: str | None = None) -> None:
        """Takes a lease away from its holder now. Raises LookupError if it is not held."""
        if self._is_stopped:
            raise RuntimeError(f"{name!r} was not revoked: the server is stopped; call resume")
        lease = {"namespace": from_environment() if namespace is None else namespace, "name": name}
        path = "/".join(urllib.parse.quote(part, safe="") for part in lease.values())
        held = self._request("GET", f"/v1/leases/{path}").get("held")
        if held is None:
            raise LookupError(
                f"lease {name!r} in namespace {lease['namespace']!r} is not held: "
                "wait until the program holds it"
            )
        revoke = {"token": held["token"], "now": True, "why": "lost in a test"}
        self._request("POST", "/v1/revoke", lease | revoke)

    def stop(self) -> None:
        """Freezes the server, as in an outage. Connections stay open, and get no responses."""
        if not self._is_stopped and self._process.poll() is None:
            self._process.send_signal(signal.SIGSTOP)
            self._is_stopped = True
            os.waitpid(self._process.pid, os.WUNTRACED)

    def resume(self) -> None:
        """Lets a stopped server continue."""
        self._process.send_signal(signal.SIGCONT)
        self._is_stopped = False

    def close(self) -> None:
        """Ends the server, which deletes its data."""
        with self._cleanup:
            self.resume()
            if self._session is not None:
                self._session._runner.close()

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def _end_redirection(self) -> None:
        for listener in self._kit.listeners:
            listener()
        kit.running.remove(self._kit)

    def _terminate(self) -> None:
        self._process.terminate()
        try:
            self._process.wait(PATIENCE_SECONDS)
        except subprocess.TimeoutExpired:
            self._process.kill()

    # A session would need a thread or an event loop.
    def _request(self, method: str, path: str, body: Fields | None = None) -> Fields:
        connection = http.client.HTTPConnection(self.endpoint, timeout=PATIENCE_SECONDS)
        with contextlib.closing(connection):
            headers = {"content-type": "application/json"}
            connection.request(method, path, json.dumps(body) if body else None, headers)
            response: Fields = json.load(connection.getresponse())
        if "error" in response:
            raise refusal(response["error"])
        return response
