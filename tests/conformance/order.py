"""Tests that waiters keep their order, with real members, a real HAProxy and the clients' drivers.

Each client waits for its own leases, from three processes:

    proxied ──▶ HAProxy ──▶ leader (a follower as the backup)
    direct ───────────────▶ leader (the followers as further endpoints)
    steady ───────────────▶ a follower

`steady` is never interrupted, and always joins a queue last. It overtakes any waiter that has lost
its place.
"""

import asyncio
import contextlib
import csv
import json
import os
import signal
import socket
import sys
import tempfile
from collections.abc import AsyncIterator, Awaitable, Callable
from pathlib import Path
from typing import Any

import aiohttp
from fake.table import Json
from main import build, own_drivers

from client import LONG_TTL_MS, Client, start_client, success

TIME_LIMIT_SECONDS = 120
CUTS = 2

#: A frontend for each client. It cuts every silent wait until the test disables `cutting`.
ROUTE = """
frontend {name}
  bind fd@{fd}
  use_backend {name}-cutting if {{ nbsrv({name}-cutting) gt 0 }}
  default_backend {name}-patient
backend {name}-cutting
  timeout server 3s
  server leader {leader}
backend {name}-patient
  server leader {leader} check inter 500ms fall 1 rise 1
  server follower {follower} backup
"""
DEFAULTS = """
global
  stats socket {socket} level admin
  maxconn 200
defaults
  mode http
  retries 0
  timeout connect 10s
  timeout client 10m
  timeout server 10m
"""


async def eventually(probe: Callable[[], Awaitable[Any]]) -> Any:
    """Polls until `probe` returns a true value, and returns that value."""
    while not (found := await probe()):
        await asyncio.sleep(0.1)
    return found


@contextlib.asynccontextmanager
async def running(*command: str, **options: Any) -> AsyncIterator[asyncio.subprocess.Process]:
    process = await asyncio.create_subprocess_exec(*command, process_group=0, **options)
    try:
        yield process
    finally:
        with contextlib.suppress(ProcessLookupError):
            process.terminate()
        await process.wait()


class Cluster:
    """Three members. `leader` and `followers` are rows of `tenure dev-cluster --json`."""

    leader: Json
    followers: list[Json]

    def __init__(self, http: aiohttp.ClientSession) -> None:
        self._http = http

    async def start(self, stack: contextlib.AsyncExitStack, folder: Path) -> None:
        command = [os.environ["TENURE_BIN"], "dev-cluster", "--json", "--until-stdin-ends"]
        pipe, log = asyncio.subprocess.PIPE, stack.enter_context((folder / "log").open("w"))
        process = await stack.enter_async_context(
            running(*command, f"--data={folder}/data", stdin=pipe, stdout=pipe, stderr=log)
        )
        assert process.stdout is not None
        line = await process.stdout.readline()
        assert line, f"the cluster did not start: {(folder / 'log').read_text()}"
        self.followers = members = json.loads(line)
        leader = await eventually(self._leader_id)
        [self.leader] = [member for member in members if str(member["id"]) == leader]
        self.followers.remove(self.leader)

    async def ask(self, path: str, body: Json | None = None) -> Json:
        """Repeats a request at a follower until it is neither unavailable nor unknown."""

        async def attempt() -> Any:
            url = f"http://{self.followers[0]['clients']}/v1/{path}"
            async with self._http.request("POST" if body else "GET", url, json=body) as response:
                return await response.json() if response.status < 500 else None

        answer: Json = await eventually(attempt)
        return answer

    async def queue_of(self, lease: str, length: int) -> list[str]:
        """Waits until this many waiters are connected, and returns their holders in order."""

        async def holders() -> list[str]:
            waiters = success(await self.ask(f"queue?name={lease}"))["waiters"]
            connected = [waiter["holder"] for waiter in waiters if waiter["connected"]]
            return connected if len(connected) == length else []

        queue: list[str] = await eventually(holders)
        return queue

    async def stop_leader(self) -> None:
        os.kill(self.leader["pid"], signal.SIGTERM)

        async def has_exited() -> bool:
            return not Path(f"/proc/{self.leader['pid']}").exists()

        await eventually(has_exited)

    async def _leader_id(self) -> Any:
        members = (await self.ask("members"))["members"]
        return next((member["id"] for member in members if member["leads"]), None)


class Proxy:
    def __init__(self, folder: Path) -> None:
        self._config, self._socket = folder / "haproxy.cfg", folder / "haproxy.sock"
        #: The address of each client's frontend.
        self.addresses: dict[str, str] = {}

    async def start(
        self, stack: contextlib.AsyncExitStack, cluster: Cluster, names: list[str]
    ) -> None:
        members = {"leader": cluster.leader["clients"], "follower": cluster.followers[0]["clients"]}
        config, fds = DEFAULTS.format(socket=self._socket), []
        for name in names:
            listener = stack.enter_context(socket.create_server(("127.0.0.1", 0)))
            self.addresses[name] = f"127.0.0.1:{listener.getsockname()[1]}"
            config += ROUTE.format(name=name, fd=listener.fileno(), **members)
            fds.append(listener.fileno())
        self._config.write_text(config)
        command = ["/usr/sbin/haproxy", "-q", "-db", "-f", str(self._config)]
        process = await stack.enter_async_context(running(*command, pass_fds=fds))

        async def is_ready() -> bool:
            assert process.returncode is None, "HAProxy did not start"
            with contextlib.suppress(OSError):
                return bool(await self._command("show info"))
            return False

        await eventually(is_ready)

    async def cut_repeatedly(self, name: str) -> None:
        """Waits until at least CUTS waits of this client are cut, and lets the next one stand."""
        before = await self._closed(f"{name}-cutting")

        async def is_cut() -> bool:
            return await self._closed(f"{name}-cutting") >= before + CUTS

        async def has_moved() -> bool:
            cutting, patient = [await self._row(f"{name}-{way}") for way in ("cutting", "patient")]
            return int(cutting["scur"]) == 0 < int(patient["scur"])

        await eventually(is_cut)
        await self._command(f"disable server {name}-cutting/leader")
        await eventually(has_moved)

    async def _closed(self, backend: str) -> int:
        row = await self._row(backend)
        return int(row["stot"]) - int(row["scur"])

    async def _row(self, backend: str) -> dict[str, str]:
        [row] = csv.DictReader((await self._command(f"show stat {backend} 2 -1")).splitlines())
        return row

    async def _command(self, line: str) -> str:
        reader, writer = await asyncio.open_unix_connection(self._socket)
        with contextlib.closing(writer):
            writer.write(f"{line}\n".encode())
            return (await reader.read()).decode()


class Queue:
    """A lease that the test holds, and its waiters."""

    def __init__(self, cluster: Cluster, lease: str) -> None:
        self._cluster, self.lease = cluster, lease
        self._turns: dict[str, Awaitable[int]] = {}

    async def fill(self, waiters: dict[str, Client]) -> None:
        claim = {"name": self.lease, "holder": "test", "ttl_ms": LONG_TTL_MS}
        claim |= {"instance": "1", "seq": "1"}
        self._token = success(await self._cluster.ask("claim", claim))["token"]
        for holder, client in waiters.items():
            self._turns[holder] = asyncio.create_task(self._take_turn(holder, client))
            await self._cluster.queue_of(self.lease, len(self._turns))

    async def check_order(self) -> bool:
        """Frees the lease once all waiters are back, and checks the order of their grants."""
        await self._cluster.queue_of(self.lease, len(self._turns))
        await self._cluster.ask("release", {"name": self.lease, "token": self._token})
        tokens = {holder: await turn for holder, turn in self._turns.items()}
        served = sorted(tokens, key=tokens.__getitem__)
        is_kept = served == list(tokens)
        print(f"{'ok' if is_kept else 'FAILED':6} {self.lease}: {', '.join(served)}", flush=True)
        return is_kept

    async def _take_turn(self, holder: str, client: Client) -> int:
        guard = await client.take("acquire", name=self.lease, holder=holder)
        await client.release(guard)
        return int(guard.token)


async def run(commands: dict[str, list[str]], log: Callable[[str], None]) -> bool:
    async with contextlib.AsyncExitStack() as stack, asyncio.timeout(TIME_LIMIT_SECONDS):
        folder = Path(stack.enter_context(tempfile.TemporaryDirectory()))
        cluster = Cluster(await stack.enter_async_context(aiohttp.ClientSession()))
        await cluster.start(stack, folder)
        proxy = Proxy(folder)
        await proxy.start(stack, cluster, list(commands))
        followers = [member["clients"] for member in cluster.followers]
        clients: dict[str, dict[str, Client]] = {name: {} for name in commands}
        for name, command in commands.items():
            for holder, endpoints in (
                ("direct", [cluster.leader["clients"], *followers]),
                ("proxied", [proxy.addresses[name]]),
                ("steady", followers[:1]),
            ):
                started = start_client(command, endpoints, log)
                clients[name][holder] = await stack.enter_async_context(started)

        async def across_cuts(name: str) -> bool:
            queue = Queue(cluster, f"{name}/cut-waits")
            await queue.fill({holder: clients[name][holder] for holder in ("proxied", "steady")})
            await proxy.cut_repeatedly(name)
            return await queue.check_order()

        results = await asyncio.gather(*map(across_cuts, commands))
        queues = {name: Queue(cluster, f"{name}/stopped-leader") for name in commands}
        await asyncio.gather(*(queue.fill(clients[name]) for name, queue in queues.items()))
        await cluster.stop_leader()
        results += await asyncio.gather(*(queue.check_order() for queue in queues.values()))
        return all(results)


def main() -> None:
    drivers = own_drivers()
    names = sys.argv[1:] or list(drivers)
    if unknown := set(names) - set(drivers):
        sys.exit(f"unknown client {unknown.pop()}: use {', '.join(drivers)}")
    build(names)
    transcript, has_passed = list[str](), False
    try:
        commands = {name: drivers[name].command for name in names}
        has_passed = asyncio.run(run(commands, transcript.append))
    finally:
        if not has_passed:
            print(*transcript, sep="\n", file=sys.stderr)
    sys.exit(0 if has_passed else 1)


if __name__ == "__main__":
    main()
