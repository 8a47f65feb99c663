"""A managed cluster on loopback, set up with the commands of docs/guide/production.md."""

import contextlib
import json
import ssl
from pathlib import Path

from .cluster import Cluster
from .environment import TENURE_BIN, run_tenure
from .member import Member
from .waiting import until

#: Real members have machines of their own. Here, busy applications would starve the threads that
#: serve clients, which lower their own priority. Without root, `nice` only prints a warning.
PROGRAM = ("nice", "-n", "-2", TENURE_BIN)


class Managed(Cluster):
    """A serving cluster of three voters. Member N has its files in `folder / "N"`."""

    def __init__(self, stack: contextlib.ExitStack) -> None:
        super().__init__(stack)
        self._stack = stack
        self._admin_file = self.folder / "1/operator/admin.json"
        first = self._new_member()
        self._set_up(first, "init", "--managed", f"--voters=1={first.peer_address}")
        invited = json.loads(self.operate("members", "invite", "--voters=3", "--json"))
        invitation = self.folder / "invitation"
        invitation.touch(mode=0o600)
        invitation.write_text(invited["invitation"])
        for _ in range(2):
            member = self._new_member()
            flags = [f"--address={member.peer_address}", f"--invitation-file={invitation}"]
            self._set_up(member, "join", *flags, "--patience=60s")
        until("three voters", lambda: self._voters() == 3, pause_min=0.3)

    def operate(self, *words: str) -> str:
        """Runs `tenure WORDS` as the operator, and returns its output. It must succeed."""
        access = {"TENURE_ACCESS_FILE": str(self._admin_file)}
        return run_tenure(*words, "--patience=60s", cwd=self.folder, env=access)

    def new_access_file(self, app: str, namespace: str) -> Path:
        file = self.folder / f"{namespace}-{app}.json"
        scope = ("--role=app", f"--namespace={namespace}")
        self.operate("token", "create", app, *scope, f"--access-file={file}")
        return file

    def _new_member(self) -> Member:
        member = Member(self._stack, self.folder, number=len(self.members) + 1, program=PROGRAM)
        member.flags.append(f"--config={member.number}/tenure.toml")
        member.flags.append(f"--peer-listen={member.peer_address}")
        self.members.append(member)
        return member

    def _set_up(self, member: Member, command: str, *flags: str) -> None:
        place = (str(member.number), "--host=127.0.0.1", f"--listen={member.address}")
        run_tenure(command, *place, *flags, cwd=self.folder)
        admin = json.loads(self._admin_file.read_text())
        member.token = admin["token"]
        member.tls = ssl.create_default_context(cadata=admin["ca"])
        member.tls.verify_flags &= ~ssl.VERIFY_X509_STRICT
        member.restart()

    def _voters(self) -> int:
        return sum(member["voter"] for member in self.members[0].ask("/v1/members")["members"])
