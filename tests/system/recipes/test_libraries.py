"""Moves and outages do not damage the libraries that a service's work uses."""

import asyncio
import contextlib
import os
import sys

import psycopg
import pytest
from rig import ROOT, Member, Postgres, Relay, eventually, new_folder
from rig.overlap import overlap

from .machines import SUITE

LEADER = "billing/leader"
LATE = """SELECT count(*) FROM (SELECT token, max(token) OVER (ORDER BY id) AS newest FROM writes) w
    WHERE token < newest"""
CLIENTS = "SELECT count(*) FROM pg_stat_activity WHERE application_name = 'replica'"


class Fleet:
    """Replicas of libraries.py, each behind its own relay."""

    def __init__(self, stack):
        self.stack = stack
        self.member = Member(stack, new_folder(stack, in_memory=True), ["--dev", "--data=data"])
        self.member.start()
        self.database = Postgres(stack)
        self.sql = stack.enter_context(psycopg.connect(self.database.url, autocommit=True))
        self.sql.execute("CREATE TABLE writes (id bigserial, library text, token numeric)")
        self.sql.execute("CREATE INDEX ON writes (token)")
        self.relays, self.processes = {}, []
        self.log = new_folder(stack) / "log"

    async def start(self, name, *arguments):
        relay = self.relays[name] = Relay()
        self.stack.push_async_callback(relay.close)
        await relay.route(self.member.address)
        variables = os.environ | {
            "PYTHONPATH": f"{ROOT}/clients/python",
            "TENURE_ENDPOINTS": relay.address,
            "TENURE_HOLDER": name,
            "PAGE": f"http://{self.member.address}/v1/hello",
            "PGHOST": self.database.host,
            "PGPORT": str(self.database.port),
            "PGUSER": self.database.superuser,
            "PGDATABASE": self.database.name,
            "PGAPPNAME": "replica",
        }
        with self.log.open("ab") as log:
            process = await asyncio.create_subprocess_exec(
                sys.executable, "-P", SUITE / "libraries.py", *arguments, env=variables, stderr=log
            )
        self.processes.append(process)
        self.stack.push_async_callback(kill, process)

    def count(self, query, *values):
        return self.sql.execute(query, values).fetchone()[0]

    async def next_term(self, after):
        """Waits until a later leader has used all libraries, and returns its grant."""

        def working():
            assert all(one.returncode is None for one in self.processes), self.log.read_text()[
                -3000:
            ]
            held = self.member.ask(f"/v1/leases/default/{LEADER}").get("held")
            if not held or int(held["token"]) <= int(after):
                return None
            query = "SELECT count(*) FROM writes WHERE token = %s AND library = 'psycopg'"
            return self.count(query, int(held["token"])) and held

        return await eventually(working)


async def kill(process):
    with contextlib.suppress(ProcessLookupError):
        process.kill()
    await process.wait()


@overlap(1)
@pytest.mark.parametrize("concurrency", ["threads", "gevent"])
@pytest.mark.parametrize(
    ("moves", "outages"), [(20, 1), pytest.param(300, 20, marks=pytest.mark.slow)]
)
async def test_no_leak_no_hang_and_no_late_write(concurrency, moves, outages):
    async with contextlib.AsyncExitStack() as stack:
        fleet = Fleet(stack)
        for name in "ab":
            await fleet.start(name, concurrency, "leader")
        await eventually(lambda: fleet.member.ask(f"/v1/queue?name={LEADER}")["total"])
        held = await fleet.next_term(0)
        for _ in range(outages):
            for _ in range(moves // outages):
                fleet.member.ask("/v1/revoke", {"name": LEADER, "token": held["token"]})
                held = await fleet.next_term(held["token"])
            relay = fleet.relays[held["holder"]]
            relay.silence()
            held = await fleet.next_term(held["token"])
            await relay.route(fleet.member.address)
            await eventually(lambda: fleet.member.ask(f"/v1/queue?name={LEADER}")["total"])
        assert fleet.count(LATE) == 0
        assert fleet.count(CLIENTS) == 6
        assert "Traceback" not in fleet.log.read_text()


@overlap(1)
async def test_shards_share_sixteen_connections():
    async with contextlib.AsyncExitStack() as stack:
        fleet = Fleet(stack)
        await fleet.start("a", "threads", "shards")
        await eventually(lambda: fleet.count("SELECT count(DISTINCT token) FROM writes") >= 256)
        with fleet.sql.transaction():
            fleet.sql.execute("LOCK TABLE writes")
            blocked = "SELECT count(*) FROM pg_locks WHERE NOT granted"
            await eventually(lambda: fleet.count(blocked) >= 16)
        written = fleet.count("SELECT count(*) FROM writes")
        await eventually(lambda: fleet.count("SELECT count(*) FROM writes") > written + 256)
        assert fleet.count(CLIENTS) == 16
