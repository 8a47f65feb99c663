"""Endpoints that are silent, and endpoints that change in the access file."""

from rig import Relay

from .access import new_fields, write
from .trial import Trial, row

TTL_MS = 15_000


async def relay_to(trial: Trial, address: str) -> Relay:
    relay = trial.new_relay()
    await relay.route(address)
    return relay


@row("connect")
async def silent_endpoints_do_not_hide_a_serving_one(trial: Trial) -> None:
    relays = [await relay_to(trial, trial.home.address) for _ in range(3)]
    for relay in relays:
        relay.silence()
    endpoints = [*(relay.address for relay in relays), trial.home.endpoint]
    for is_lazy in "01":
        client = await trial.new_client(*endpoints, DRIVER_OPEN=is_lazy)
        await client.do("get")


async def expect_move(trial: Trial, *, is_silent: bool) -> None:
    """Retires the only endpoint of a holder, just after its file has changed."""
    old = await relay_to(trial, trial.home.address)
    fields = await new_fields(trial) | {"namespace": "default"}
    file = write(trial, fields | {"endpoints": [old.address]})
    client = await trial.new_client(TENURE_ACCESS_FILE=str(file))
    guard = await client.take(ttl_ms=TTL_MS)
    write(trial, fields | {"endpoints": [trial.home.endpoint]})
    if is_silent:
        old.silence()
    else:
        await old.route(None)
    await trial.home.await_age(trial.name, TTL_MS + 1_000)
    assert await client.is_held(guard)
    await client.do("release", guard=guard.id)


@row("rotate credentials")
async def holder_follows_its_access_file_from_a_closed_endpoint(trial: Trial) -> None:
    await expect_move(trial, is_silent=False)


@row("rotate credentials")
async def holder_follows_its_access_file_from_a_silent_endpoint(trial: Trial) -> None:
    await expect_move(trial, is_silent=True)


@row("another cluster")
async def access_file_moves_no_client_to_another_cluster(trial: Trial) -> None:
    old = await relay_to(trial, trial.home.address)
    fields = await new_fields(trial) | {"namespace": "default"}
    file = write(trial, fields | {"endpoints": [old.address]})
    client = await trial.new_client(TENURE_ACCESS_FILE=str(file))
    await client.do("get")
    write(trial, fields | {"endpoints": [trial.foreign.endpoint]})
    await old.route(None)
    assert (await client.ask("acquire").response).get("error") == "other_cluster"
    assert not await trial.foreign.held(trial.name)


@row("rotate credentials")
async def access_file_never_replaces_the_endpoints_of_a_variable(trial: Trial) -> None:
    chosen = await relay_to(trial, trial.home.address)
    other = await relay_to(trial, trial.home.address)
    fields = await new_fields(trial)
    file = write(trial, fields | {"endpoints": [chosen.address]})
    client = await trial.new_client(chosen.address, TENURE_ACCESS_FILE=str(file))
    await client.do("get")
    write(trial, fields | {"endpoints": [other.address]})
    await chosen.route(None)
    assert "error" in await client.start("get").response
    assert not other.connections
