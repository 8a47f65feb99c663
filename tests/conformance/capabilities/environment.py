"""What a client takes from its environment and from its credential."""

import re
from pathlib import Path

from .trial import Trial, granted, refusal, row, started, until

#: A schedule that mostly sleeps.
YEARLY = "0 3 1 1 *"


async def new_token(trial: Trial, name: str, role: str) -> Path:
    """Creates a token for the namespace `prod` at the server `secured`."""
    file = trial.secured.folder / f"{trial.name}.token"
    await trial.secured.token("create", name, "--role", role, "--namespace=prod", "--out", file)
    return file


async def token_id(trial: Trial) -> str:
    """The id of the only token that has the test's name."""
    tokens = (await trial.secured.ask("tokens"))["tokens"]
    [token] = [token for token in tokens if token["principal"] == trial.name]
    return str(token["id"])


def with_token(trial: Trial, file: Path) -> dict[str, str]:
    return {
        "TENURE_CA": f"{trial.secured.folder}/ca/client.crt",
        "TENURE_TOKEN_FILE": str(file),
        "TENURE_NAMESPACE": "prod",
    }


@row("connect")
async def environment_names_the_cluster_the_token_and_the_namespace(trial: Trial) -> None:
    variables = with_token(trial, await new_token(trial, trial.name, "app"))
    unreachable = f"https://{trial.new_relay().address}"
    client = await trial.new_client(unreachable, trial.secured.endpoint, **variables)
    guard = await client.take()
    assert (await trial.secured.held(trial.name, "prod"))["token"] == guard.token
    [row] = (await trial.secured.ask(f"activity?application={trial.name}"))["applications"]
    [agent] = row["clients"]
    assert trial.name.startswith(agent["language"]) and agent.get("version"), agent
    outside = client.ask("lead", name=f"outside-{trial.name}")
    assert refusal(await outside.response) == "forbidden"
    assert await client.health(outside) == (False, False)
    for op, fields in {"claim": {}, "acquire": {}, "schedule": {"cron": YEARLY}}.items():
        call = client.ask(op, name=f"outside-{trial.name}", **fields)
        assert refusal(await call.response) == "forbidden", op


@row("default holder")
async def variable_names_the_holder_unless_the_call_does(trial: Trial) -> None:
    folder = trial.secured.folder
    client = await trial.new_client(
        trial.secured.endpoint,
        TENURE_HOLDER="pod-7",
        TENURE_CA=f"{folder}/ca/client.crt",
        TENURE_CERT=f"{folder}/operator/admin.crt",
        TENURE_KEY=f"{folder}/operator/admin.key",
    )
    await client.take()
    assert (await trial.secured.held(trial.name))["holder"] == "pod-7"
    await client.take(name=f"{trial.name}/named", holder="a")
    assert (await trial.secured.held(f"{trial.name}/named"))["holder"] == "a"


@row("default holder")
async def empty_variable_is_an_error_that_names_it(trial: Trial) -> None:
    try:
        client = await trial.new_client(trial.home.endpoint, TENURE_HOLDER="")
        assert "error" in await client.ask().response
    except EOFError:
        pass
    await until(lambda: any("TENURE_HOLDER" in line for line in trial.log))
    assert not await trial.home.held(trial.name)


@row("default holder")
async def generated_holder_names_the_process(trial: Trial) -> None:
    holders = set()
    for name in (trial.name, f"{trial.name}/second"):
        await trial.client.take(name=name)
        holders.add((await trial.home.held(name))["holder"])
    [holder] = holders
    assert re.fullmatch(rf"[^:]+:{trial.client.pid}:\w+", holder), holder


@row("default holder")
async def unit_credential_names_the_holder(trial: Trial) -> None:
    # The calls start before the first welcome, so the client cannot know the holder yet.
    unit, relay = f"{trial.name}/0", trial.new_relay()
    variables = with_token(trial, await new_token(trial, unit, "unit"))
    client = await trial.new_client(f"https://{relay.address}", DRIVER_OPEN="1", **variables)
    lock, lead = client.ask("acquire"), client.ask("lead", name=f"{trial.name}/lead")
    assert (await client.start("get").response).get("error") == "unavailable"
    await relay.route(trial.secured.address)
    await granted(lock)
    await started(lead)
    await client.take(name=f"{trial.name}/try")
    for name in (trial.name, f"{trial.name}/lead", f"{trial.name}/try"):
        assert (await trial.secured.held(name, "prod"))["holder"] == unit


@row("default holder")
async def variable_overrides_the_unit_credential(trial: Trial) -> None:
    variables = with_token(trial, await new_token(trial, f"{trial.name}/0", "unit"))
    client = await trial.new_client(trial.secured.endpoint, TENURE_HOLDER="pod-7", **variables)
    assert refusal(await client.ask().response) == "forbidden"
