"""Three members with TLS on loopback, operated with the commands of the manual."""

import contextlib
from pathlib import Path
from typing import Any

from rig import Member, Tenure, run_tenure, until

NAMESPACE = "prod"
SIZE = 3
VOLATILE = "--allow-volatile-data"


class Cluster(Tenure):
    def __init__(self, stack: contextlib.ExitStack) -> None:
        super().__init__(stack, SIZE, secure=True)

    @property
    def id(self) -> str:
        return str(self.read("hello")["cluster"])

    def read(self, path: str) -> Any:
        return self.members[0].ask(f"/v1/{path}")

    def operate(self, *words: str | Path) -> str:
        return super().operate(*words, "--patience=60s")

    def access(self, namespace: str = NAMESPACE, endpoints: int = SIZE) -> dict[str, str]:
        """The variables that configure a client, except for its credential."""
        return {
            "TENURE_ENDPOINTS": ",".join(member.url for member in self.members[:endpoints]),
            "TENURE_CA": str(self.ca),
            "TENURE_NAMESPACE": namespace,
        }

    def restore(self, backup: Path) -> None:
        """Starts a new cluster at the same addresses. The old members must be down."""
        for member in self.members:
            config = f"--config=new{member.number}/tenure.toml"
            member.flags = [config, f"--peer-listen={member.peer_address}"]
        first, *others = self.members
        place = ("--from=1", "--folder=new1", f"--address={first.peer_address}")
        run_tenure("restore", backup, "--keep-tokens", *place, VOLATILE, cwd=self.folder)
        first.restart()
        for member in others:
            self._join(member)
        until("the new members to vote", lambda: self._promote(others))

    def _join(self, member: Member) -> None:
        folder = f"new{member.number}"
        invitation = self.operate("members", "invite", str(member.number)).strip()
        place = (f"--node={member.number}", "--host=127.0.0.1", f"--listen={member.address}")
        run_tenure("init", folder, *place, "--join", "--from=new1", cwd=self.folder)
        run_tenure(
            *("join", f"--config={folder}/tenure.toml", f"--address={member.peer_address}"),
            *("--token", invitation, "--patience=60s", VOLATILE),
            cwd=self.folder,
            env={"TENURE_PEER_LISTEN": member.peer_address},
        )
        member.launch()

    def _promote(self, members: list[Member]) -> bool:
        # The cluster refuses to promote a member that has not caught up.
        with contextlib.suppress(AssertionError):
            self.operate("members", "promote", *(str(member.number) for member in members))
            return True
        return False
