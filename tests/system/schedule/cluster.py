"""Three members that the rig can kill and restart, and the reads that it needs."""

import contextlib
import http.client
import itertools
import json
import os
import signal
import subprocess
from typing import Any

from judge import Json
from servers import new_folder, wait_for

#: The members and callers must not read the settings of the user's own cluster.
ENVIRONMENT = {k: v for k, v in os.environ.items() if not k.startswith("TENURE_")}
#: The rig has its own network namespace. These ports are below those of outgoing connections, so a
#: restarted member finds its port free.
FIRST_PORTS = itertools.count(10_000, 100)


class Cluster:
    def __init__(self, stack: contextlib.ExitStack) -> None:
        self._folder = new_folder(stack)
        self._members: list[Json] = []
        self._start(f"--listen-from={next(FIRST_PORTS)}")
        stack.callback(self.kill)
        self.endpoints: list[str] = [member["clients"] for member in self._members]
        self._await_service()

    def kill(self) -> None:
        if self._supervisor.poll() is not None:
            return
        for member in self._members:
            os.kill(member["pid"], signal.SIGKILL)
        self._supervisor.terminate()
        self._supervisor.communicate()

    def restart(self) -> None:
        self._start()
        self._await_service()

    def waiters(self, prefix: str) -> int:
        """The number of callers that wait for a lease whose name has this prefix."""
        return sum(queue["waiters"] for queue in self._read(f"queues?prefix={prefix}")["queues"])

    def job(self, name: str) -> Json:
        """The job's reports, once none of its attempts counts as running."""

        def ended() -> Json | None:
            jobs: list[Json] = self._read(f"jobs?name={name}")["jobs"]
            assert jobs, f"the cluster has no reports of {name}"
            return (
                None if any(run["state"] == "running" for run in jobs[0]["attempts"]) else jobs[0]
            )

        return wait_for("the last attempt to end", ended)

    def _start(self, *flags: str) -> None:
        command = [os.environ["TENURE_BIN"], "dev-cluster", "--json", "--data=data", *flags]
        log = self._folder / "log"
        with log.open("ab") as errors:
            self._supervisor = subprocess.Popen(
                command, cwd=self._folder, env=ENVIRONMENT, stdout=subprocess.PIPE, stderr=errors
            )
        assert self._supervisor.stdout is not None
        line = self._supervisor.stdout.readline()
        assert line, f"the cluster did not start: {log.read_text()[-2_000:]}"
        self._members = json.loads(line)

    def _await_service(self) -> None:
        self._read("leases/default/ready")

    def _read(self, path: str) -> Any:
        """Repeats a GET until the cluster is available. It must succeed."""

        def attempt() -> Any:
            connection = http.client.HTTPConnection(self.endpoints[0], timeout=10)
            with contextlib.closing(connection), contextlib.suppress(OSError):
                connection.request("GET", f"/v1/{path}")
                response = connection.getresponse()
                assert response.status == 200 or response.status >= 500, response.read()
                return json.load(response) if response.status == 200 else None

        return wait_for(path, attempt)
