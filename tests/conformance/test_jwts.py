"""Tests the clients with short-lived JWTs, against three real members.

Each issuer has a binding and a JWKS file. For the rotations, a client runs as two replicas, which
share a token file. One replica knows only the leader, and the other only a follower.
"""

import asyncio
import base64
import contextlib
import json
import math
import re
import secrets
import shutil
import time
from collections.abc import AsyncIterator, Iterator
from http import HTTPStatus
from pathlib import Path

import pytest
from cryptography.hazmat.primitives.asymmetric.ed25519 import Ed25519PrivateKey
from rig import Tenure, eventually
from rig.overlap import overlap
from rig.process import new_folder

from .case import Case, paused, start_case
from .client import Client, success
from .drivers import DRIVERS, Driver
from .servers import POLL_SECONDS, Api

pytestmark = pytest.mark.parametrize(
    "driver", [driver.case(marks=[] if driver.language == "python" else None) for driver in DRIVERS]
)

TIME_LIMIT_SECONDS = 120
JWT_SECONDS = 5
#: Shorter than the three rotations, so a holder must extend with the later JWTs.
TTL_MS = 12_000
#: A member ends the sessions, waits and watches of an expired JWT within this time.
CUT_OFF_SECONDS = 0.5
SUBJECT = "system:serviceaccount:default:billing"


def encode(data: bytes) -> str:
    return base64.urlsafe_b64encode(data).decode().rstrip("=")


async def sleep_until(unix_seconds: float) -> None:
    await asyncio.sleep(unix_seconds - time.time())


class Issuer:
    """Signs JWTs with EdDSA, whose signatures are the shortest that a client must accept."""

    def __init__(self, folder: Path, name: str) -> None:
        self._url = f"https://{name}.invalid"
        self._file = folder / f"{name}.jwks"
        self._published: list[dict[str, str]] = []
        self.binding = (
            f'{{issuer = "{self._url}", audience = "tenure", subject = "{SUBJECT}", '
            f'keys = "{self._file}", role = "app", namespace = "default", name = "{name}"}}'
        )
        self.change_key()

    def change_key(self) -> None:
        """Signs with a new key from now on. The previous key stays in the file."""
        self._key = Ed25519PrivateKey.generate()
        public = encode(self._key.public_key().public_bytes_raw())
        key = {"kty": "OKP", "crv": "Ed25519", "kid": secrets.token_hex(8), "x": public}
        self._published = [key, *self._published[:1]]
        staged = self._file.with_suffix(".new")
        staged.write_text(json.dumps({"keys": self._published}))
        staged.replace(self._file)

    def sign(self, expiry: int, padding: int = 0) -> str:
        header = {"alg": "EdDSA", "kid": self._published[0]["kid"]}
        identity = {"iss": self._url, "aud": ["tenure"], "sub": SUBJECT, "jti": "x" * padding}
        claims = {**identity, "iat": int(time.time()), "exp": expiry}
        signed = ".".join(encode(json.dumps(part).encode()) for part in (header, claims))
        return f"{signed}.{encode(self._key.sign(signed.encode()))}"


class Volume:
    """A projected volume: `token` links to `..data/token`, and `..data` to the current folder."""

    def __init__(self, folder: Path, issuer: Issuer) -> None:
        self._folder = folder
        self._issuer = issuer
        self._version = 0
        self.file = folder / "token"
        self.file.symlink_to("..data/token")
        self.rotate(math.ceil(time.time()) + JWT_SECONDS)

    def rotate(self, expiry: int) -> None:
        """Swaps the link as the kubelet does. Each JWT is shorter than the previous one."""
        self.expiry = expiry
        self._version += 1
        current = self._folder / f"..{self._version}"
        current.mkdir()
        (current / "token").touch(0o600)
        (current / "token").write_text(self._issuer.sign(expiry, padding=500 - self._version))
        (self._folder / "..data_tmp").symlink_to(current.name)
        (self._folder / "..data_tmp").replace(self._folder / "..data")
        shutil.rmtree(self._folder / f"..{self._version - 1}", ignore_errors=True)

    async def keep_fresh(self) -> None:
        while True:
            await asyncio.sleep(1)
            self.rotate(math.ceil(time.time()) + JWT_SECONDS)


class Site:
    """The cluster and the issuers."""

    def __init__(self, stack: contextlib.ExitStack) -> None:
        folder = new_folder(stack)
        apps = [
            f"{driver.name}{suffix}" for driver in DRIVERS for suffix in ("", "-sources", "-loss")
        ]
        #: By the name of their app. The tests that change no key share `fixed`.
        self.issuers = {app: Issuer(folder, app) for app in [*apps, "fixed"]}
        bindings = ", ".join(issuer.binding for issuer in self.issuers.values())
        variables = {"TENURE_AUTH_BINDINGS": f"[{bindings}]"}
        self.tenure = Tenure(stack, 3, secure=True, variables=variables)
        self.urls = {"leader": self.tenure.leader().url, "follower": self.tenure.follower().url}
        self.api = Api(self.urls["leader"], self.tenure)


@pytest.fixture(scope="module")
def site() -> Iterator[Site]:
    with contextlib.ExitStack() as stack:
        yield Site(stack)


@contextlib.asynccontextmanager
async def start(site: Site, driver: Driver) -> AsyncIterator[Case]:
    async with start_case(driver, TIME_LIMIT_SECONDS) as case:
        case.variables["TENURE_CA"] = str(site.tenure.ca)
        yield case


@contextlib.asynccontextmanager
async def keeping_grants(api: Api, prefix: str, replicas: dict[str, Client]) -> AsyncIterator[None]:
    guards = {}
    for holder, replica in replicas.items():
        guards[holder] = await replica.take(name=f"{prefix}/{holder}", ttl_ms=TTL_MS)
    yield
    for holder, guard in guards.items():
        assert await replicas[holder].is_held(guard)
        assert (await api.held(f"{prefix}/{holder}")).get("token") == guard.token


@contextlib.asynccontextmanager
async def keeping_order(api: Api, name: str, replicas: dict[str, Client]) -> AsyncIterator[None]:
    async def take_turn(holder: str) -> int:
        guard = await replicas[holder].take("acquire", name=name, holder=holder)
        await replicas[holder].release(guard)
        return int(guard.token)

    async def take_last_turn() -> int:
        claim = {"holder": "last", "instance": "1", "seq": "1", "timeout_ms": 300_000}
        token = (await api.ask("acquire", name=name, **claim))["token"]
        await api.ask("release", name=name, token=token, instance="1")
        return int(token)

    held = await api.occupy(name)
    turns = {}
    async with asyncio.TaskGroup() as group:
        for holder in replicas:
            turns[holder] = group.create_task(take_turn(holder))
            await api.await_waiters(name, len(turns))
        # This waiter's credential stays valid, so it overtakes a replica that loses its place.
        turns["last"] = group.create_task(take_last_turn())
        await api.await_waiters(name, len(turns))
        yield
        await api.await_waiters(name, len(turns))
        await api.ask("release", **held)
    assert sorted(turns, key=lambda holder: turns[holder].result()) == list(turns)


@contextlib.asynccontextmanager
async def watching(api: Api, names: list[str], replicas: dict[str, Client]) -> AsyncIterator[None]:
    """The block must cause one event for each name, because a driver reports only the first."""
    after = await api.revision()
    watches = [
        replica.send("watch", name=name, after=after)
        for name in names
        for replica in replicas.values()
    ]
    yield
    for watch in watches:
        success(await watch)


@overlap()
async def test_rotations_disrupt_nothing(site: Site, driver: Driver) -> None:
    api = site.api
    issuer = site.issuers[driver.name]
    queue = f"{driver.name}/queue"
    watched = [f"{driver.name}/watched-{number}" for number in range(3)]

    async def rotate(event: str, seconds: int = JWT_SECONDS) -> None:
        """Replaces the JWT, waits until the old one has expired, and causes an event."""
        old = {"Authorization": f"Bearer {volume.file.read_text()}"}
        expiry = volume.expiry
        volume.rotate(expiry + seconds)
        assert time.time() < expiry, "the test has replaced the JWT too late"
        await sleep_until(expiry + CUT_OFF_SECONDS)
        async with api.request("leases/default/any", headers=old) as response:
            assert response.status == HTTPStatus.UNAUTHORIZED
        await api.occupy(event)

    async with start(site, driver) as case:
        volume = Volume(case.folder, issuer)
        # On a busy machine, the preparation can outlast a JWT.
        refresh = asyncio.create_task(volume.keep_fresh())
        case.stack.callback(refresh.cancel)
        replicas = {
            place: await case.new_client(url, TENURE_TOKEN_FILE=str(volume.file))
            for place, url in site.urls.items()
        }
        async with (
            keeping_grants(api, driver.name, replicas),
            watching(api, [] if "watch" in driver.lacks else watched, replicas),
            keeping_order(api, queue, replicas),
        ):
            refresh.cancel()
            await rotate(watched[0])
            issuer.change_key()
            await rotate(watched[1], 2 * JWT_SECONDS)
            # A replica that is paused before it has returned is absent for too long.
            await api.await_waiters(queue, len(replicas) + 1)
            # Paused replicas cannot switch early. The members cut them off, the event happens in
            # their absence, and they return with a key that is new to the members.
            await sleep_until(volume.expiry - 2)
            with paused(*(replica.pid for replica in replicas.values())):
                issuer.change_key()
                await rotate(watched[2], TIME_LIMIT_SECONDS)


@overlap(1)
async def test_every_source_accepts_a_jwt(site: Site, driver: Driver) -> None:
    app = f"{driver.name}-sources"
    site.issuers[app].change_key()  # The first `connect` must outlast a 503.
    jwt = site.issuers[app].sign(int(time.time()) + TIME_LIMIT_SECONDS)
    url = site.urls["leader"]
    async with start(site, driver) as case:
        file = case.folder / "access.json"
        file.touch(0o600)
        file.write_text(json.dumps({"endpoints": [url], "token": jwt}))
        sources = {"TENURE_CREDENTIAL": jwt, "TENURE_ACCESS_FILE": str(file)}
        for variable, value in sources.items():
            client = await case.new_client(url, **{variable: value})
            await client.take(name=f"{app}/{variable}")
            # A JWT in a variable cannot be replaced, so the client must advise a file.
            advice = [line for line in client.logged if "TENURE_TOKEN_FILE" in line]
            assert len(advice) == (1 if value == jwt else 0), variable
            assert "eyJ" not in "".join(client.logged)


@overlap()
async def test_loss_after_an_expiry_names_the_refusal(site: Site, driver: Driver) -> None:
    name = f"{driver.name}-loss"
    async with start(site, driver) as case:
        volume = Volume(case.folder, site.issuers[name])
        refresh = asyncio.create_task(volume.keep_fresh())
        case.stack.callback(refresh.cancel)
        client = await case.new_client(site.urls["leader"], TENURE_TOKEN_FILE=str(volume.file))
        guard = await client.take(name=name, ttl_ms=TTL_MS)
        refresh.cancel()
        await client.lost(guard)
        [loss] = await eventually(lambda: [line for line in client.logged if name in line], 20)
        assert re.search("JWT.*expired", loss), loss
        assert "suspend" not in loss


@overlap(1)
async def test_misplaced_jwt_is_not_quoted(site: Site, driver: Driver) -> None:
    jwt = site.issuers["fixed"].sign(0)
    for variable in ("TENURE_TOKEN_FILE", "TENURE_ACCESS_FILE", "TENURE_CA"):
        async with start(site, driver) as case:
            with contextlib.suppress(EOFError):
                client = await case.new_client(site.urls["leader"], **{variable: jwt})
                assert "error" in await client.ask()
            assert "eyJ" not in "".join(case.log), variable


@overlap()
async def test_only_a_complete_token_replaces_a_jwt(site: Site, driver: Driver) -> None:
    jwt = site.issuers["fixed"].sign(int(time.time()) + TIME_LIMIT_SECONDS)
    async with start(site, driver) as case:
        file = case.folder / "token"
        file.touch(0o600)
        file.write_text(jwt)
        relay = case.new_relay()
        member = site.tenure.members[0].address
        await relay.route(member)
        client = await case.new_client(f"https://{relay.address}", TENURE_TOKEN_FILE=str(file))
        file.write_text(jwt[:-1])
        while not any("previous token" in line for line in client.logged):
            await relay.route(member)  # The client must reconnect.
            success(await client.send("get", name="fixed"))

        async def is_operator() -> bool:
            return "error" not in await client.send("get", name="another-app")

        assert not await is_operator()
        file.write_text(site.tenure.token_file.read_text())  # It is shorter than the JWT.
        await eventually(is_operator, pause_min=POLL_SECONDS)
