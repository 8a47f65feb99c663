"""Three members with TLS on loopback, operated with the commands of the manual."""

import contextlib
import http.client
import json
import os
import socket
import ssl
import subprocess
from pathlib import Path
from typing import Any

from servers import new_folder, wait_for

#: The members, commands and replicas must not read the settings of the user's own cluster.
ENVIRONMENT = {k: v for k, v in os.environ.items() if not k.startswith("TENURE_")}
NAMESPACE = "prod"
MEMBERS = (1, 2, 3)
VOLATILE = "--allow-volatile-data"


def reserve_address(stack: contextlib.ExitStack) -> str:
    """An address that a member can listen on, and that stays reserved while the member is down."""
    reservation = stack.enter_context(socket.socket())
    reservation.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
    reservation.bind(("127.0.0.1", 0))
    return f"127.0.0.1:{reservation.getsockname()[1]}"


class Cluster:
    def __init__(self, stack: contextlib.ExitStack) -> None:
        self.folder = new_folder(stack)
        self.ca = self.folder / "old1/ca/client.crt"
        self._clients = {member: reserve_address(stack) for member in MEMBERS}
        self._peers = {member: reserve_address(stack) for member in MEMBERS}
        self._processes: list[subprocess.Popen[bytes]] = []
        stack.callback(self.kill)
        voters = ",".join(f"{member}={address}" for member, address in self._peers.items())
        self._init("old", 1, f"--voters={voters}")
        for member in MEMBERS[1:]:
            self._init("old", member, f"--node={member}", "--from=old1")
        self.start()

    @property
    def id(self) -> str:
        return str(self.read("hello")["cluster"])

    def start(self) -> None:
        """Starts the members of the original cluster, and waits until it serves."""
        for member in MEMBERS:
            self._serve("old", member)
        self._await_service()

    def kill(self) -> None:
        for process in self._processes:
            process.kill()
        while self._processes:
            self._processes.pop().wait()

    def access(self, namespace: str = NAMESPACE, endpoints: int = len(MEMBERS)) -> dict[str, str]:
        """The variables that configure a client, except for its credential."""
        urls = [f"https://{self._clients[member]}" for member in MEMBERS[:endpoints]]
        return {
            "TENURE_ENDPOINTS": ",".join(urls),
            "TENURE_CA": str(self.ca),
            "TENURE_NAMESPACE": namespace,
        }

    def restore(self, backup: Path) -> None:
        """Starts a new cluster at the same addresses. The old members must be down."""
        first = ("--from=old1", "--folder=new1", f"--address={self._peers[1]}")
        self._run("restore", str(backup), "--keep-tokens", *first, VOLATILE)
        self._serve("new", 1)
        self._await_service()
        for member in MEMBERS[1:]:
            invitation = self.operate("members", "invite", str(member)).strip()
            self._init("new", member, f"--node={member}", "--join", "--from=new1")
            self._run(
                *("join", f"--config=new{member}/tenure.toml", f"--address={self._peers[member]}"),
                *("--token", invitation, "--patience=60s", VOLATILE),
                TENURE_PEER_LISTEN=self._peers[member],
            )
            self._serve("new", member)
        wait_for("the new members to vote", self._promote)

    def operate(self, *arguments: str) -> str:
        """Runs a command as the operator, and returns its output."""
        folder = f"{self.folder}/old1/operator"
        operator = {"TENURE_CERT": f"{folder}/admin.crt", "TENURE_KEY": f"{folder}/admin.key"}
        return self._run(*arguments, "--patience=60s", **self.access(), **operator)

    def read(self, path: str) -> Any:
        """Repeats a GET at the first member as the operator, until it succeeds."""
        folder = self.folder / "old1"
        tls = ssl.create_default_context(cafile=self.ca)
        tls.verify_flags &= ~ssl.VERIFY_X509_STRICT
        tls.load_cert_chain(folder / "operator/admin.crt", folder / "operator/admin.key")

        def attempt() -> Any:
            connection = http.client.HTTPSConnection(self._clients[1], context=tls, timeout=10)
            with contextlib.closing(connection), contextlib.suppress(OSError):
                connection.request("GET", f"/v1/{path}")
                response = connection.getresponse()
                return json.load(response) if response.status == 200 else None

        return wait_for(path, attempt)

    def logs(self) -> str:
        """The end of each member's log, for the report of a failure."""
        logs = sorted(self.folder.glob("*.log"))
        return "\n".join(f"{log.name}:\n{log.read_text()[-600:]}" for log in logs)

    def _await_service(self) -> None:
        self.read(f"leases/{NAMESPACE}/ready")

    def _promote(self) -> bool:
        # The cluster refuses to promote a member that has not caught up.
        with contextlib.suppress(RuntimeError):
            self.operate("members", "promote", *map(str, MEMBERS[1:]))
            return True
        return False

    def _init(self, generation: str, member: int, *flags: str) -> None:
        listen = f"--listen={self._clients[member]}"
        self._run("init", f"{generation}{member}", "--host=127.0.0.1", listen, *flags)

    def _serve(self, generation: str, member: int) -> None:
        name = f"{generation}{member}"
        command = [os.environ["TENURE_BIN"], "serve", f"--config={name}/tenure.toml", VOLATILE]
        command.append(f"--peer-listen={self._peers[member]}")
        with (self.folder / f"{name}.log").open("ab") as log:
            self._processes.append(
                subprocess.Popen(command, cwd=self.folder, env=ENVIRONMENT, stdout=log, stderr=log)
            )

    def _run(self, *arguments: str, **variables: str) -> str:
        done = subprocess.run(
            [os.environ["TENURE_BIN"], *arguments],
            cwd=self.folder,
            env=ENVIRONMENT | variables,
            capture_output=True,
            text=True,
            check=False,
        )
        if done.returncode != 0:
            raise RuntimeError(f"tenure {' '.join(arguments)}: {done.stderr}")
        return done.stdout
