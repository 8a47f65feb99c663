"""Valkey servers that sync every write."""

import contextlib
import os
import shutil

import redis
from rig import ROOT, reserve_address, run, start_server


def install_valkey() -> None:
    """Puts valkey-server in PATH. Debian 12's Redis is no substitute, because it lacks WAITAOF."""
    folder = ROOT / "target/tools/valkey-server"
    os.environ["PATH"] += f":{folder}/bin"
    if not shutil.which("valkey-server"):
        assert shutil.which("micromamba"), "put valkey-server or micromamba in PATH"
        run("bash", "-euc", "source tests/tools.sh; install_tool valkey-server 9.1", cwd=ROOT)


class Valkey:
    def __init__(self, stack: contextlib.ExitStack, *flags: str) -> None:
        self.address = reserve_address(stack)
        host, port = self.address.split(":")
        command = ["valkey-server", "--bind", host, "--port", port, *flags]
        command += ["--appendonly", "yes", "--appendfsync", "always", "--save", ""]
        # A rewrite of the log could run during another system's round.
        command += ["--auto-aof-rewrite-percentage", "0"]
        self.process = start_server(stack, command, lambda log: "Ready to accept" in log)
        self.client = stack.enter_context(redis.Redis(host, int(port)))

    def count_writes(self) -> int:
        return int(self.client.info()["rdb_changes_since_last_save"])
