"""The TLS ports of `tenure dev-cluster --juju`, for clients that verify no certificate."""

import asyncio
import contextlib
import json
import re
import ssl

import pytest
from rig import TENURE_BIN, Process, new_folder, until
from websockets.asyncio.client import connect

LOGIN = {"type": "Admin", "version": 3, "request": "Login", "params": {"auth-tag": "user-admin"}}
HOSTS = ["127.0.0.1", "127.0.0.2", "127.0.0.3"]
FLAGS = re.compile(rf"--hosts {','.join(HOSTS)} --port (\d+)\n")


# The blocking client of websockets uses its TLS socket from two threads, and can hang.
async def servers(host: str, port: int) -> list[tuple[str, int]]:
    """The addresses in the response to a login."""
    tls = ssl.create_default_context()
    tls.check_hostname = False
    tls.verify_mode = ssl.CERT_NONE
    async with connect(f"wss://{host}:{port}/api", ssl=tls) as socket:
        await socket.send(json.dumps({"request-id": 1} | LOGIN))
        listed = json.loads(await socket.recv())["response"]["servers"]
    return [(address["value"], address["port"]) for (address,) in listed]


@pytest.mark.parametrize("flags", [[], ["--tls"]])
def test_login_lists_one_port_at_each_host(stack: contextlib.ExitStack, flags: list[str]) -> None:
    folder = new_folder(stack)
    cluster = Process(stack, folder / "log")
    # With --json, the cluster leaves the default ports alone.
    cluster.spawn([TENURE_BIN, "dev-cluster", "--juju", "--json", f"--data={folder}/data", *flags])
    stack.callback(cluster.stop)
    cluster.wait_until(FLAGS.search)
    port = int(FLAGS.findall(cluster.log.read_text())[0])
    expected = [(host, port) for host in HOSTS]
    until(
        "all members are listed",
        lambda: all(sorted(asyncio.run(servers(h, port))) == expected for h in HOSTS),
    )
