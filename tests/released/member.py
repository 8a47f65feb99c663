"""Real members of the binary TENURE_BIN for these tests, each in a folder of its own."""

from __future__ import annotations

import contextlib
import json
import os
import pathlib
import re
import subprocess
import time
import urllib.error
import urllib.request
from collections.abc import Callable
from typing import Any

TENURE = os.environ["TENURE_BIN"]
#: The environment without the user's settings for Tenure.
ENVIRONMENT = {name: value for name, value in os.environ.items() if not name.startswith("TENURE_")}
#: In seconds, and long enough for an overloaded machine.
PATIENCE = 60
#: Programs before format version 7 lack the flag.
ETCD_FLAGS = (
    ["--etcd-listen", "127.0.0.1:0"]
    if b"--etcd-listen" in subprocess.check_output([TENURE, "serve", "--help"], env=ENVIRONMENT)
    else []
)


def wait_until(what: str, is_so: Callable[[], bool]) -> None:
    deadline = time.monotonic() + PATIENCE
    while not is_so():
        assert time.monotonic() < deadline, f"not within {PATIENCE} s: {what}"
        time.sleep(0.05)


class Member:
    """A running `tenure serve`. It gets SIGKILL when the stack closes."""

    def __init__(
        self,
        stack: contextlib.ExitStack,
        folder: pathlib.Path,
        flags: list[str],
        token: str | None = None,
    ) -> None:
        self.log = folder / "stderr"
        self.folder, self.token = folder, token
        command = [TENURE, "serve", "--listen", "127.0.0.1:0", "--allow-volatile-data", *flags]
        command += ETCD_FLAGS
        with open(self.log, "ab") as stderr:
            self.process = subprocess.Popen(
                command,
                stdout=subprocess.PIPE,
                stderr=stderr,
                text=True,
                cwd=folder,
                env=ENVIRONMENT,
            )
        stack.callback(self.kill)
        assert self.process.stdout is not None
        line = self.process.stdout.readline()
        assert line.startswith("listening on "), f"{command}: {line!r}: {self.log.read_text()}"
        self.listen = line.split()[-1]

    def kill(self) -> None:
        if self.process.poll() is None:
            self.process.kill()
        self.process.wait()
        if self.process.stdout is not None:
            self.process.stdout.close()

    def wait_until_serving(self) -> None:
        wait_until(f"{self.listen} serves", lambda: self.http("GET", "/v1/count")[0] == 200)

    def http(self, method: str, path: str, body: Any = None) -> tuple[int, Any]:
        """Makes an HTTP call. Returns the status and the body, parsed if it is JSON."""
        headers = {"content-type": "application/json"} if body is not None else {}
        if self.token is not None:
            headers["authorization"] = f"Bearer {self.token}"
        return send(method, f"http://{self.listen}{path}", headers, body)

    def etcd(self, path: str, body: Any) -> tuple[int, Any]:
        """Makes a call of etcd's JSON gateway."""
        url = re.findall(r"etcd API on (\S+)", self.log.read_text())[-1]
        headers = {} if self.token is None else {"authorization": self.token}
        return send("POST", f"{url}/v3/{path}", headers, body)

    def tenure(self, *words: str) -> subprocess.CompletedProcess[str]:
        """A command against this member."""
        environment = ENVIRONMENT | {"TENURE_ENDPOINTS": self.listen}
        if self.token is not None:
            environment["TENURE_TOKEN"] = self.token
        return subprocess.run(
            [TENURE, *words],
            env=environment,
            cwd=self.folder,
            capture_output=True,
            text=True,
            timeout=60,
            check=False,
        )


def send(method: str, url: str, headers: dict[str, str], body: Any) -> tuple[int, Any]:
    data = None if body is None else json.dumps(body).encode()
    request = urllib.request.Request(url, data, headers, method=method)
    try:
        with urllib.request.urlopen(request, timeout=60) as response:
            return response.status, parsed(response.read())
    except urllib.error.HTTPError as error:
        with error:
            return error.code, parsed(error.read())


def parsed(answer: bytes) -> Any:
    text = answer.decode()
    try:
        return json.loads(text)
    except ValueError:
        return text
