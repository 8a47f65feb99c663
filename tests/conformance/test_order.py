"""Tests that waiters keep their order, with real members, a real HAProxy and the clients' drivers.

Each case has its own cluster, and waits for a lease from up to three processes:

    proxied ──▶ HAProxy ──▶ leader (a follower as the backup)
    direct ───────────────▶ leader (the followers as further endpoints)
    steady ───────────────▶ a follower

`steady` is never interrupted, and always joins a queue last. It overtakes any waiter that has lost
its place.
"""
# promise:waiting-in-order

import asyncio
import contextlib
import csv
from collections.abc import AsyncIterator

import pytest
from rig import Starting, Tenure, eventually, reserve_address
from rig.overlap import overlap, reporting

from .client import Client, start_client
from .drivers import DRIVERS, Driver
from .gateways import HAPROXY_COMMAND, start_proxy
from .servers import Api

pytestmark = pytest.mark.parametrize("driver", [driver.case() for driver in DRIVERS])

TIME_LIMIT_SECONDS = 120
CUTS = 2
LEASE = "job"

#: The frontend cuts every silent wait until the test disables `cutting`.
CONFIG = """
global
  stats socket {socket} level admin
  maxconn 200
defaults
  mode http
  retries 0
  timeout connect 10s
  timeout client 10m
  timeout server 10m
frontend clients
  bind {address}
  use_backend cutting if {{ nbsrv(cutting) gt 0 }}
  default_backend patient
backend cutting
  timeout server 3s
  server leader {leader}
backend patient
  server leader {leader} check inter 500ms fall 1 rise 1
  server follower {follower} backup
"""


class ProxiedCluster:
    def __init__(self, stack: contextlib.ExitStack) -> None:
        tenure = Tenure(stack, 3)
        self.leader = tenure.leader()
        leader = self.leader.address
        followers = [member.address for member in tenure.members if member is not self.leader]
        self.follower = Api(f"http://{followers[0]}")
        self._socket = tenure.folder / "haproxy.sock"
        proxy = reserve_address(stack)
        config = CONFIG.format(
            socket=self._socket, address=proxy, leader=leader, follower=followers[0]
        )
        start_proxy(stack, HAPROXY_COMMAND, config, proxy)
        #: The endpoints of each holder.
        self.routes = {"direct": [leader, *followers], "proxied": [proxy], "steady": followers[:1]}

    async def stop_cutting(self) -> None:
        await self._command("disable server cutting/leader")

    async def cut_repeatedly(self) -> None:
        """Waits until at least CUTS waits are cut, and lets the next one stand."""
        before = await self._closed("cutting")

        async def is_cut() -> bool:
            return await self._closed("cutting") >= before + CUTS

        async def has_moved() -> bool:
            cutting, patient = [await self._row(way) for way in ("cutting", "patient")]
            return int(cutting["scur"]) == 0 < int(patient["scur"])

        await eventually(is_cut)
        await self.stop_cutting()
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


@contextlib.asynccontextmanager
async def start(
    driver: Driver, *holders: str
) -> AsyncIterator[tuple[ProxiedCluster, dict[str, Client]]]:
    log: list[str] = []
    clients = {}
    with contextlib.ExitStack() as servers, reporting(lambda: log):
        async with contextlib.AsyncExitStack() as stack:
            async with Starting(), asyncio.timeout(TIME_LIMIT_SECONDS):
                cluster = await asyncio.to_thread(ProxiedCluster, servers)
                for holder in holders:
                    started = start_client(driver.command, cluster.routes[holder], log.append)
                    clients[holder] = await stack.enter_async_context(started)
            async with asyncio.timeout(TIME_LIMIT_SECONDS):
                yield cluster, clients


@contextlib.asynccontextmanager
async def keeping_order(api: Api, clients: dict[str, Client]) -> AsyncIterator[None]:
    """Queues the clients. At the end, frees the lease once all are back, and checks their order."""

    async def take_turn(holder: str) -> int:
        guard = await clients[holder].take("acquire", name=LEASE, holder=holder)
        await clients[holder].release(guard)
        return int(guard.token)

    held = await api.occupy(LEASE)
    turns = {}
    for holder in clients:
        turns[holder] = asyncio.create_task(take_turn(holder))
        await api.await_waiters(LEASE, len(turns))
    yield
    await api.await_waiters(LEASE, len(turns))
    await api.ask("release", **held)
    tokens = {holder: await turn for holder, turn in turns.items()}
    assert sorted(tokens, key=tokens.__getitem__) == list(clients)


@overlap()
async def test_cut_waits(driver: Driver) -> None:
    async with (
        start(driver, "proxied", "steady") as (cluster, clients),
        keeping_order(cluster.follower, clients),
    ):
        await cluster.cut_repeatedly()


@overlap()
async def test_stopped_leader(driver: Driver) -> None:
    async with start(driver, "direct", "proxied", "steady") as (cluster, clients):
        await cluster.stop_cutting()
        async with keeping_order(cluster.follower, clients):
            await asyncio.to_thread(cluster.leader.stop)
