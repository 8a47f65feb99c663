"""Gives a test a real server, and lets it cause faults."""

import asyncio
import contextlib
import http.client
import json
import os
import urllib.parse
from typing import Self

from .. import sync
from ..configuration import kit
from ..configuration.arguments import Duration, seconds
from ..configuration.namespace import from_environment
from ..outcome import TenureError, refusal
from ..results import Fields
from ..runtime import native
from ..session import Session
from . import shared
from .firing import FiredRun, Firing, running_job
from .process import TIMEOUT_SECONDS, ServerProcess


class Server:
    """A server with temporary data on a free port of loopback, for `with`. It tells holders to
    extend every 100 ms, so they learn of a loss at once. While it runs, it replaces the cluster of
    each session that was created without endpoints.

    The binary is TENURE_BIN, or else that of the package `tenure-server`, or else `tenure` on the
    PATH. Except for `fire`, the methods block only briefly, so async tests may call them too.

    If TENURE_TEST_SERVER is set, this attaches to the server at that endpoint instead, and uses a
    new namespace there."""

    def __init__(self) -> None:
        self._session: sync.Session | None = None
        self._cleanup = contextlib.ExitStack()
        #: None if the server is shared.
        self._process: ServerProcess | None = None
        if (endpoint := shared.endpoint()) is None:
            self._process = ServerProcess()
            self._cleanup.callback(self._process.close)
            endpoint = self._process.endpoint
        #: `HOST:PORT`, for `connect`.
        self.endpoint = endpoint
        self._kit = kit.Kit(endpoint, None if self._process else shared.new_namespace())
        if self._process is None:
            self._check_shared()
        kit.running.append(self._kit)
        self._cleanup.callback(self._end_redirection)

    @property
    def namespace(self) -> str:
        """The namespace of `session`, `connect` and `lose`: a new one on a shared server, or else
        TENURE_NAMESPACE, or else `default`."""
        return self._kit.namespace or from_environment()

    @property
    def session(self) -> sync.Session:
        """A session of `tenure.sync`, which closes with the server."""
        if self._session is None:
            self._session = sync.Session(self.connect(), exit_if_stuck=False)
        return self._session

    def connect(self) -> Session:
        """A new asyncio session, for `async with`."""
        return Session([self.endpoint], namespace=self.namespace)

    def lose(self, name: str, *, namespace: str | None = None) -> None:
        """Takes a lease away from its holder now. Raises LookupError if it is not held."""
        if self._process is not None and self._process.is_stopped:
            raise RuntimeError(f"{name!r} was not revoked: the server is stopped; call resume")
        lease = {"namespace": self.namespace if namespace is None else namespace, "name": name}
        path = "/".join(urllib.parse.quote(part, safe="") for part in lease.values())
        held = self._request("GET", f"/v1/leases/{path}").get("held")
        if held is None:
            raise LookupError(
                f"lease {name!r} in namespace {lease['namespace']!r} is not held: "
                "wait until the program holds it"
            )
        revoke = {"token": held["token"], "now": True, "why": "lost in a test"}
        self._request("POST", "/v1/revoke", lease | revoke)

    def fire(
        self, name: str, *, namespace: str | None = None, timeout: Duration = TIMEOUT_SECONDS
    ) -> FiredRun:
        """Runs a scheduled job now, and returns how its first attempt has ended. It waits for the
        program's call of `schedule`. Raises TimeoutError if all that takes more than `timeout`.

        The job of a `Service` needs no start of the service. Its name includes the prefix."""
        if native.running_loop() is not None:
            raise RuntimeError("fire would block the event loop: use `await server.fire_async(…)`")
        return self._fire(name, namespace, timeout, None)

    async def fire_async(
        self, name: str, *, namespace: str | None = None, timeout: Duration = TIMEOUT_SECONDS
    ) -> FiredRun:
        """`fire` for async tests."""
        loop = asyncio.get_running_loop()
        return await asyncio.to_thread(self._fire, name, namespace, timeout, loop)

    def stop(self) -> None:
        """Freezes the server, as in an outage. Connections stay open, and get no responses. Raises
        RuntimeError if the server is shared."""
        if self._process is None:
            raise RuntimeError(
                f"the server at {self.endpoint} was not stopped, because other tests share it: "
                f"unset {shared.VARIABLE} for this test, or skip it on Windows"
            )
        self._process.stop()

    def resume(self) -> None:
        """Lets a stopped server continue."""
        if self._process is not None:
            self._process.resume()

    def close(self) -> None:
        """Ends the server, which deletes its data. A shared server keeps running."""
        with self._cleanup:
            self.resume()
            if self._session is not None:
                self._session._runner.close()

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def _fire(
        self,
        name: str,
        namespace: str | None,
        timeout: Duration,
        loop: asyncio.AbstractEventLoop | None,
    ) -> FiredRun:
        if self._process is not None and self._process.is_stopped:
            raise RuntimeError(f"{name!r} was not fired: the server is stopped; call resume")
        with running_job(name, loop) as replica:
            if namespace is None:
                namespace = replica.session.namespace if replica else self.namespace
            job = {"namespace": namespace, "name": name}
            return Firing(self._request, job, seconds("timeout", timeout), replica).run()

    def _end_redirection(self) -> None:
        for listener in self._kit.listeners:
            listener()
        kit.running.remove(self._kit)

    def _check_shared(self) -> None:
        cause = "the response is not from Tenure"
        try:
            # Another service may respond with JSON of any shape.
            with contextlib.suppress(LookupError, TypeError, AttributeError, json.JSONDecodeError):
                lease = self._request("GET", f"/v1/leases/{self.namespace}/ready")
                if lease["namespace"] == self.namespace:
                    return
        except (OSError, ValueError, http.client.HTTPException, TenureError) as error:
            cause = str(error)
        raise ConnectionError(
            f"{shared.VARIABLE} is {os.environ[shared.VARIABLE]!r}, but no test server responds "
            f"there ({cause}). Unset it, or {shared.REMEDY}"
        )

    # A session would need a thread or an event loop.
    def _request(self, method: str, path: str, body: Fields | None = None) -> Fields:
        address, slash, prefix = self.endpoint.partition("/")
        path = slash + prefix + path
        connection = http.client.HTTPConnection(address, timeout=TIMEOUT_SECONDS)
        with contextlib.closing(connection):
            headers = {"content-type": "application/json"}
            connection.request(method, path, json.dumps(body) if body else None, headers)
            response: Fields = json.load(connection.getresponse())
        if "error" in response:
            raise refusal(response["error"])
        return response
