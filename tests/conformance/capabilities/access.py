"""TENURE_ACCESS_FILE: one file with the endpoints, the CA, the namespace and the token."""

import asyncio
import contextlib
import json
import os
from pathlib import Path

from ..fake.table import Json
from .credentials import expect_no_disruption
from .environment import new_token, token_id
from .trial import Caller, Trial, row, until


async def new_fields(trial: Trial) -> Json:
    """The fields of a valid file for the server `secured`, with a new token."""
    file = await new_token(trial, trial.name, "app")
    token = file.read_text().strip()
    file.unlink()
    ca = (trial.secured.folder / "ca/client.crt").read_text()
    return {"endpoints": [trial.secured.endpoint], "ca": ca, "namespace": "prod", "token": token}


def write(trial: Trial, content: Json | str) -> Path:
    """Replaces the test's access file."""
    text = content if isinstance(content, str) else json.dumps(content, indent=2)
    staged = trial.secured.folder / f"{trial.name}.staged"
    staged.touch(0o600)
    staged.write_text(text)
    return staged.replace(staged.with_suffix(".json"))


def wrong_ca(trial: Trial) -> str:
    return (trial.secured.folder / "ca/peer.crt").read_text()


async def expect_grant(trial: Trial, client: Caller, namespace: str = "prod") -> None:
    guard = await client.take()
    assert (await trial.secured.held(trial.name, namespace))["token"] == guard.token
    await client.do("release", guard=guard.id)


async def expect_error(trial: Trial, file: Path | str, *words: str, **variables: str) -> None:
    """The client must fail with all these words in one line, and show no secret and no path."""
    trial.log.clear()
    with contextlib.suppress(EOFError):
        client = await trial.new_client(TENURE_ACCESS_FILE=str(file), **variables)
        assert "error" in await client.ask().response
    await until(lambda: any(all(word in line for word in words) for line in trial.log))
    assert not any("s3cret" in line or str(file) in line for line in trial.log)


@row("connect")
async def access_file_is_the_only_setting(trial: Trial) -> None:
    fields = await new_fields(trial) | {"unknown": [1], "Token": 1}
    # Under `tenure run`, TENURE_TOKEN is a fencing token, and not a credential.
    client = await trial.new_client(TENURE_ACCESS_FILE=str(write(trial, fields)), TENURE_TOKEN="41")
    await expect_grant(trial, client)


@row("connect")
async def access_file_can_be_a_pipe(trial: Trial) -> None:
    pipe = trial.secured.folder / f"{trial.name}.pipe"
    os.mkfifo(pipe, 0o600)
    writer = await asyncio.create_subprocess_exec("cp", write(trial, await new_fields(trial)), pipe)
    try:
        client = await trial.new_client(TENURE_ACCESS_FILE=str(pipe), DRIVER_OPEN="1")
        await client.await_connection()
        await expect_grant(trial, client)
    finally:
        with contextlib.suppress(ProcessLookupError):
            writer.kill()
        await writer.wait()


@row("connect")
async def access_file_needs_no_ca_or_namespace(trial: Trial) -> None:
    fields = await new_fields(trial) | {"endpoints": [trial.home.endpoint], "namespace": None}
    for namespace, ca in {"without-ca": None, "unused-ca": fields["ca"]}.items():
        file = write(trial, fields | {"ca": ca})
        client = await trial.new_client(TENURE_ACCESS_FILE=str(file), TENURE_NAMESPACE=namespace)
        await client.take()
        assert await trial.home.held(trial.name, namespace)
    client = await trial.new_client(trial.home.endpoint, TENURE_ACCESS_FILE="")
    await client.take()


@row("connect")
async def access_file_errors_quote_no_content(trial: Trial) -> None:
    fields = await new_fields(trial)
    file = write(trial, fields)
    await expect_error(trial, file, "TENURE_NAMESPACE", "stage", "prod", TENURE_NAMESPACE="stage")
    await expect_error(trial, '{"token": "s3cret"}', "TENURE_ACCESS_FILE")
    file.chmod(0o666)
    await expect_error(trial, file, "TENURE_ACCESS_FILE", "chmod")
    await expect_error(trial, write(trial, '{"token": s3cret}'), "TENURE_ACCESS_FILE", "JSON")
    faults: list[tuple[str, object]] = [
        ("endpoints", []),
        ("endpoints", ["s3cret:port"]),
        ("token", None),
        ("token", "s3cret word"),
        ("namespace", ""),
        ("namespace", "s3cret "),
        ("namespace", "${STAGE}"),
        ("ca", ["s3cret"]),
        ("ca", "-----BEGIN s3cret-----!-----END s3cret-----"),
    ]
    for field, value in faults:
        await expect_error(
            trial, write(trial, fields | {field: value}), "TENURE_ACCESS_FILE", field
        )


@row("rotate credentials")
async def access_file_token_is_replaced_under_a_holder(trial: Trial) -> None:
    file = write(trial, await new_fields(trial))

    async def rotate() -> None:
        old = await token_id(trial)
        write(trial, await new_fields(trial))
        await trial.secured.token("revoke", old)
        await trial.secured.token("forget", old)

    await expect_no_disruption(trial, {"TENURE_ACCESS_FILE": str(file)}, rotate)


@row("rotate credentials")
async def access_file_is_followed_only_while_valid(trial: Trial) -> None:
    revoked = await new_fields(trial) | {"ca": wrong_ca(trial)}
    await trial.secured.token("revoke", await token_id(trial))
    relay = trial.new_relay()
    await relay.route(trial.secured.address)
    file = write(trial, revoked | {"endpoints": [f"https://{relay.address}"]})
    client = await trial.new_client(TENURE_ACCESS_FILE=str(file), DRIVER_OPEN="1")
    # The client must adopt this token and this CA.
    write(trial, await new_fields(trial) | {"endpoints": [f"https://{relay.address}"]})
    guard = await client.take("acquire")
    assert await trial.secured.held(trial.name, "prod")
    content: Json | str | None
    for content in (revoked | {"namespace": "other"}, revoked | {"endpoints": []}, "{", None):
        if content is None:
            file.unlink()
        else:
            write(trial, content)
        await relay.route(trial.secured.address)
        assert (await client.do("get"))["token"] == guard.token
    assert not any(file.name in line for line in client.logged), client.logged


@row("rotate credentials")
async def access_file_with_a_damaged_ca_supplies_no_token(trial: Trial) -> None:
    revoked = await new_fields(trial)
    await trial.secured.token("revoke", await token_id(trial))
    relay = trial.new_relay()
    await relay.route(trial.secured.address)
    valid = await new_fields(trial) | {"endpoints": [f"https://{relay.address}"]}
    ca = valid["ca"]
    for damaged in (ca[:100], f"{ca[:100]}!{ca[101:]}"):
        client = await trial.new_client(TENURE_ACCESS_FILE=str(write(trial, valid)))
        write(trial, revoked | {"ca": damaged})
        # A client may use its token for a moment before it reads the file again.
        while not any("previous token" in line for line in client.logged):
            await relay.route(trial.secured.address)
            await client.do("get")
        assert not any(f"{trial.name}.json" in line for line in client.logged), client.logged
