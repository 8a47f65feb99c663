"""Three replicas with one endpoint, whose credential is replaced three times while they run."""

import asyncio
import fcntl
import itertools
import signal
from collections.abc import Awaitable, Callable
from datetime import UTC, datetime, timedelta
from pathlib import Path

from cryptography import x509
from cryptography.hazmat.primitives import hashes, serialization
from cryptography.hazmat.primitives.asymmetric import ec

from ..client import success
from ..fake.table import Json
from .environment import new_token, token_id, with_token
from .trial import TIME_LIMIT_SECONDS, Trial, row, started, until

ROTATIONS = 3
TTL_MS = 12_000
CERTIFICATE_SECONDS = 6
#: A member ends the sessions and waits of an invalid credential within this time.
CUT_OFF_MS = 500


async def expect_no_disruption(
    trial: Trial, variables: dict[str, str], rotate: Callable[[], Awaitable[None]]
) -> None:
    """`rotate` returns when each credential that was in use at its start is invalid."""
    server, watched = trial.secured, f"{trial.name}/watched"
    clients = [await trial.new_client(server.endpoint, **variables) for _ in range(3)]
    leads = [clients[0].ask("lead", holder="a", ttl_ms=TTL_MS)]
    token = await started(leads[0])
    leads.append(clients[1].ask("lead", holder="b"))
    await server.await_waiters(trial.name, 1, "prod")
    lock = clients[2].ask("acquire", holder="c")
    await server.await_waiters(trial.name, 2, "prod")
    # This waiter's credential stays valid. A replica that loses its place returns behind it.
    claim = {"namespace": "prod", "holder": "last", "instance": "1", "seq": "1"}
    trial.in_background(server.ask("acquire", name=trial.name, timeout_ms=300_000, **claim))
    await server.await_waiters(trial.name, 3, "prod")
    revision = (await server.ask(f"leases/prod/{watched}"))["revision"]
    watches = [
        client.start("watch", name=watched, after=revision)
        for client in clients
        if trial.has("watch")
    ]

    async def grant() -> Json:
        for call in (*leads, lock, *watches):
            assert not call.response.done(), f"the call ended: {call.response.result()}"
        held = await server.held(trial.name, "prod")
        assert held.get("token") == token, "the leader has lost its grant"
        return held

    async def await_extend() -> None:
        end_ms = (await grant())["held_for_ms"] + CUT_OFF_MS + TTL_MS
        while (held := await grant())["held_for_ms"] + held["remaining_ms"] < end_ms:
            await asyncio.sleep(0.5)

    for _ in range(ROTATIONS):
        await rotate()
        await await_extend()
        await server.await_waiters(trial.name, 3, "prod")
    for client in clients:
        if trial.has("queue"):
            waiters = (await client.do("queue"))["waiters"]
        else:
            assert (await client.do("get"))["token"] == token
            queue = await server.ask(f"queue?namespace=prod&name={trial.name}")
            waiters = [waiter["holder"] for waiter in queue["waiters"]]
        assert waiters == ["b", "c", "last"], f"a replica has lost its place: {waiters}"
    await server.ask("claim", name=watched, **claim)
    for watch in watches:
        success(await watch.response)
    assert leads[0].events == [{"started": token}]
    await clients[0].do("stop", call=leads[0].id)
    await started(leads[1])


@row("rotate credentials")
async def replicas_outlast_their_tokens(trial: Trial) -> None:
    file = (await new_token(trial, trial.name, "app")).rename(trial.secured.folder / trial.name)

    async def rotate() -> None:
        old = await token_id(trial)
        (await new_token(trial, trial.name, "app")).replace(file)
        await trial.secured.token("revoke", old)
        await trial.secured.token("forget", old)

    await expect_no_disruption(trial, with_token(trial, file), rotate)


@row("rotate credentials")
async def last_good_token_outlasts_a_broken_file(trial: Trial) -> None:
    relay, file = trial.new_relay(), await new_token(trial, trial.name, "app")
    await relay.route(trial.secured.address)
    client = await trial.new_client(f"https://{relay.address}", **with_token(trial, file))
    guard = await client.take()
    for content in (file.read_text()[:30], "", None):
        if content is None:
            file.unlink()
        else:
            file.write_text(content)
        await relay.route(trial.secured.address)
        assert (await client.do("get"))["token"] == guard.token
    assert not any(file.name in line for line in client.logged), client.logged


def issue_certificate(trial: Trial, file: Path, seconds: int = CERTIFICATE_SECONDS) -> datetime:
    """Replaces `file` by a short-lived copy of the operator's certificate. Returns its expiry."""
    folder, now = trial.secured.folder, datetime.now(UTC)
    model = x509.load_pem_x509_certificate((folder / "operator/admin.crt").read_bytes())
    ca_key = serialization.load_pem_private_key((folder / "ca/client.key").read_bytes(), None)
    assert isinstance(ca_key, ec.EllipticCurvePrivateKey)
    certificate = x509.CertificateBuilder(
        issuer_name=model.issuer,
        subject_name=model.subject,
        public_key=model.public_key(),
        serial_number=x509.random_serial_number(),
        not_valid_before=model.not_valid_before_utc,
        not_valid_after=now + timedelta(seconds=seconds),
        extensions=list(model.extensions),
    ).sign(ca_key, hashes.SHA256())
    staged = file.with_suffix(".new")
    staged.write_bytes(certificate.public_bytes(serialization.Encoding.PEM))
    staged.replace(file)
    # A certificate is valid throughout its last second.
    return certificate.not_valid_after_utc + timedelta(seconds=1)


def with_certificate(trial: Trial, file: Path) -> dict[str, str]:
    return {
        "TENURE_CA": f"{trial.secured.folder}/ca/client.crt",
        "TENURE_CERT": str(file),
        "TENURE_KEY": f"{trial.secured.folder}/operator/admin.key",
        "TENURE_NAMESPACE": "prod",
    }


def keep_renewing(trial: Trial, file: Path) -> asyncio.Future[object]:
    async def renew() -> None:
        while True:
            await asyncio.sleep(1)
            issue_certificate(trial, file)

    issue_certificate(trial, file)
    return trial.in_background(renew())


@row("rotate credentials")
async def replicas_outlast_their_certificates(trial: Trial) -> None:
    file = trial.secured.folder / f"{trial.name}.crt"
    renewal = keep_renewing(trial, file)
    rotations = itertools.count(1)

    async def rotate() -> None:
        expiry = issue_certificate(trial, file)
        if next(rotations) == ROTATIONS:
            # Each expiry disconnects a waiter for a moment. If the lease were released just then,
            # the next waiter would rightly get it.
            renewal.cancel()
            issue_certificate(trial, file, TIME_LIMIT_SECONDS)
        await until(lambda: datetime.now(UTC) > expiry)

    await expect_no_disruption(trial, with_certificate(trial, file), rotate)


@row("rotate credentials")
async def waiter_outlasts_a_slow_read_of_its_renewed_certificate(trial: Trial) -> None:
    server, file = trial.secured, trial.secured.folder / f"{trial.name}.crt"
    renewal = keep_renewing(trial, file)
    client = await trial.new_client(server.endpoint, **with_certificate(trial, file))
    guard = await client.take(holder="a")
    lock = client.ask("acquire", holder="b", queued=True)
    await server.await_waiters(trial.name, 1, "prod")
    renewal.cancel()
    expiry = issue_certificate(trial, file)
    staged = file.with_suffix(".slow")
    staged.write_bytes((server.folder / "operator/admin.crt").read_bytes())
    with staged.open() as blocker:
        # A file lease blocks the client's open(). Its default signal would end this process.
        fcntl.fcntl(blocker, fcntl.F_SETSIG, signal.SIGURG)
        fcntl.fcntl(blocker, fcntl.F_SETLEASE, fcntl.F_WRLCK)
        staged.replace(file)
        await until(lambda: fcntl.fcntl(blocker, fcntl.F_GETLEASE) != fcntl.F_WRLCK, lock)
        await asyncio.sleep(0.5)
    await until(lambda: datetime.now(UTC) > expiry, lock)
    await client.do("release", guard=guard.id)
    success(await lock.response)
