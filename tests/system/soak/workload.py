"""Steady churn: each round uses new names for everything, and the amount in use stays the same.

A member keeps a bounded past. With the default settings, these rounds fill it:

| what | bound | full after round |
|---|---|---|
| a namespace's history | 10,000 ends | 50 |
| events for watches | 262,144, or 48 MiB | 210 |
| the log between two snapshots | 64 MiB | 280 |
| a keyspace's history | 131,072 changes | 520 |
| unused keyspaces | 48 | 770 |
| unused namespaces | 3,072 | 770 |

The times of grants and the records of deleted tokens take longer, but stay below 5 MiB together.
"""

import asyncio
import contextlib
import secrets
import ssl
import time
from collections import Counter

import grpc
from rig import Member, Tenure

from ..etcd.transports import PATIENCE, Grpc, Login
from ..etcd.wire import Json
from .calls import Session, Unavailable, check, create_token, etcd, get, open_session

#: The amounts of one round.
NAMES = 200
KEYS = 128
NAMESPACES = 4
#: A new keyspace comes once in this many rounds.
KEYSPACE_ROUNDS = 16
#: The leases that are held from the first round to the last.
LEADERS = 20
#: The ttl of a grant that must not expire.
HOUR_MS = 3_600_000
VALUE = "v" * 1024


def unique(prefix: str) -> str:
    return prefix + secrets.token_hex(8)


#: Lets an operator release the grant.
SCRIPT = {"manual": True}


def claim(name: str, **fields: object) -> Json:
    """A claim by a new holder."""
    instance = str(1 + secrets.randbits(63))
    return {"name": name, "holder": unique("h"), "instance": instance, "seq": "1"} | SCRIPT | fields


def reference(grant: Json, **fields: object) -> Json:
    """Names a grant in an operator's call."""
    return {"name": grant["name"], "token": grant["token"], **fields}


class Client:
    """The work at one member. Its `session` and `channel` stay open for the whole soak."""

    def __init__(self, cluster: Tenure, member: Member) -> None:
        self.member = member
        self.login = Login(cluster.ca, cluster.token_file.read_text().strip())
        self.tls = ssl.create_default_context(cafile=cluster.ca)
        self.tls.verify_flags &= ~ssl.VERIFY_X509_STRICT
        #: How often each activity was cut short because the cluster was unavailable.
        self.interruptions: Counter[str] = Counter()

    async def connect(self, stack: contextlib.AsyncExitStack) -> None:
        opening = open_session(self.member, self.tls, self.login.token)
        self.session: Session = await stack.enter_async_context(opening)
        channels = stack.enter_context(contextlib.ExitStack())
        # The result of a login with the user name keyspace=etcd.
        token = f"keyspace.{b'etcd'.hex()}.{self.login.token}"
        self.channel = Grpc(channels, self.member.etcd_address, Login(self.login.ca, token))
        claims = [claim(unique("leader/"), ttl_ms=HOUR_MS) for _ in range(LEADERS)]
        self.leaders = await self.session.bulk("claim", claims)
        watching = await self.session.call("watch", {"prefix": "job/"})
        self.first_revision = watching["revision"]
        put = await etcd(self.channel, "Put", {"key": b"first"})
        self.first_key_revision = int(put["header"]["revision"])

    async def play(self, number: int) -> None:
        """Plays round `number`. Later rounds or expiries clean up after an interrupted activity."""
        activities = [self.names, self.jobs, self.keys, self.application, self.monitoring]
        if number % KEYSPACE_ROUNDS == 0:
            activities.append(self.keyspace)
        for activity in activities:
            try:
                await activity()
            except Unavailable:
                self.interruptions[activity.__name__] += 1

    async def names(self) -> None:
        """Grants end by release, by release with a cooldown, and by expiry."""
        await self.session.bulk("extend", [reference(grant) for grant in self.leaders])
        claims = [claim(unique("order/"), value=VALUE) for _ in range(NAMES)]
        claims += [claim("é", namespace=unique("ci-"), ttl_ms=1_000) for _ in range(NAMESPACES)]
        grants = await self.session.bulk("claim", claims)
        releases = [reference(grant, cooldown_ms=5_000) for grant in grants[10:20]]
        releases += [reference(grant) for grant in grants[20:NAMES]]
        await self.session.bulk("release", releases)

    async def jobs(self) -> None:
        """A permanent job and a new one run. The operator forgets the previous new one."""
        for job in (await self.session.call("jobs", {"prefix": "job/"}))["jobs"]:
            await self.session.call("forget_job", {"name": job["name"]})
        claims = [
            claim(unique("job/")),
            {"name": "nightly", "holder": "cron", "instance": "1", "seq": str(time.monotonic_ns())}
            | SCRIPT,
        ]
        grants = await self.session.bulk("claim", claims)
        for grant in grants:
            run = {"started_at_ms": int(time.time() * 1_000), "ran_ms": 1, "outcome": "succeeded"}
            await self.session.call("report", reference(grant, occurrence=unique(""), **run))
        await self.session.bulk("release", [reference(grant) for grant in grants])

    async def keys(self) -> None:
        """Keys end by a delete, and with their lease."""
        lease = int((await etcd(self.channel, "LeaseGrant", {"TTL": 15}))["ID"])
        prefix = unique("key/").encode()
        puts = [{"key": b"%b/%d" % (prefix, n), "value": b"v", "lease": lease} for n in range(KEYS)]
        await etcd(self.channel, "Txn", {"success": [{"request_put": put} for put in puts]})
        await etcd(self.channel, "DeleteRange", {"key": prefix, "range_end": prefix + b"/5"})
        await watch_briefly(self.channel, prefix)

    async def application(self) -> None:
        """A new application with a new token connects, and dies with its calls open."""
        name = unique("app-")
        token = await self.replace_token(name, "app", "default")
        async with open_session(self.member, self.tls, token) as session:
            await session.call("claim", claim(name, ttl_ms=5_000))
            await session.start("claim", claim("forbidden"))
            await session.start("acquire", claim(name))
            await session.start("acquire", claim(name, slots=2))
            await session.start("wait", {"name": name})
            await session.call("watch", {"name": name})
            session.abort()

    async def keyspace(self) -> None:
        """A new client of etcd's API takes a lock in a new keyspace, and disconnects."""
        token = await self.replace_token(unique("app-"), "app-admin", unique("keys-"))
        with contextlib.ExitStack() as stack:
            channel = Grpc(stack, self.member.etcd_address, Login(self.login.ca, token))
            lease = int((await etcd(channel, "LeaseGrant", {"TTL": 15}))["ID"])
            await etcd(channel, "Lock", {"name": b"lock", "lease": lease})
            await watch_briefly(channel, b"lock")

    async def monitoring(self) -> None:
        paths = ["/metrics", "/v1/status", "/v1/search?limit=10", "/v1/queues", "/v1/history"]
        await get(self.member, secrets.choice(paths))

    async def replace_token(self, principal: str, role: str, namespace: str) -> str:
        """Creates a token, and deletes those of earlier applications."""
        for token in (await self.session.call("tokens", {}))["tokens"]:
            if token["principal"].startswith("app-"):
                await self.session.call("tokens", {"change": {"forget": {"id": token["id"]}}})
        rights = {"principal": principal, "role": role, "namespace": namespace}
        return await create_token(self.session, {**rights, "claims_per_second": 100})

    async def unfilled(self) -> list[str]:
        """The histories that still reach back to the start, and so may still grow."""
        found = []
        watch = await self.session.start("watch", {"name": "none", "after": self.first_revision})
        if (await self.session.reply(watch)).get("error", {}).get("code") != "compacted":
            found.append("events")
        read = {"key": b"first", "revision": self.first_key_revision, "serializable": True}
        response = await asyncio.to_thread(self.channel.call, "Range", read)
        if response.get("code") != grpc.StatusCode.OUT_OF_RANGE.value[0]:
            found.append("keys")
        return found


async def watch_briefly(channel: Grpc, prefix: bytes) -> None:
    """Opens a watch, and resets its stream."""
    request = {"create_request": {"key": prefix, "range_end": prefix + b"0"}}
    with contextlib.closing(channel.open("Watch", [request])) as stream:
        response = await asyncio.to_thread(stream.receive, PATIENCE)
    assert response, "the watch did not start"
    check(response if "code" in response else None)
