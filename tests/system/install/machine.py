"""A clean Debian system with the real systemd, in namespaces of its own."""

import os
import subprocess
from pathlib import Path

from rig import WAIT_SECONDS_MAX, until

from .support import CACHE, HERE, Shell, child_named, run


def own_cgroup() -> Path:
    mount = run("findmnt", "--types=cgroup2", "--first-only", "--noheadings", "--output=TARGET")
    return Path(mount + Path("/proc/self/cgroup").read_text().split("0::")[1].strip())


class Machine(Shell):
    """Runs shell commands as root of the system. Its changes to `base` are in `folder`."""

    def __init__(self, folder: Path, base: Path = CACHE / "debian") -> None:
        self.folder = folder
        self.base = base
        self.cgroup = own_cgroup() / f"tenure-test-{os.urandom(4).hex()}"
        self.boot()

    def boot(self) -> None:
        self.cgroup.mkdir()
        script = (
            'echo $$ >"$0/cgroup.procs"; '
            'exec unshare --cgroup --ipc --mount --net --pid --uts --kill-child "$@"'
        )
        self.process = subprocess.Popen(
            ["sh", "-ec", script, self.cgroup, HERE / "boot", self.base, self.folder],
            stdin=subprocess.DEVNULL,
        )
        try:
            pid = child_named(self.process.pid, "systemd")
            self.root = Path(f"/proc/{pid}/root")
            self.prefix = (
                "nsenter",
                f"--target={pid}",
                "--all",
                "env",
                "-i",
                "PATH=/usr/local/bin:/usr/sbin:/usr/bin",
            )
            self.until("systemctl is-active multi-user.target")
        except BaseException:
            self.kill()
            raise

    def reboot(self) -> None:
        # The shutdown may kill this command before it exits.
        self.attempt("systemctl --no-block start poweroff.target")
        self.process.wait(WAIT_SECONDS_MAX)
        self.kill()
        self.boot()

    def kill(self) -> None:
        self.process.kill()
        self.process.wait()
        events = self.cgroup / "cgroup.events"
        until("all processes have ended", lambda: "populated 0" in events.read_text())
        run("find", self.cgroup, "-type", "d", "-delete")
