"""A free lock or slot takes one log entry. An interrupted call must release that grant, because it
would block the lease for its whole ttl."""

import asyncio

from rig import Relay, eventually

from ..client import DIRECT_TTL_MS, Request, success
from ..fake.table import Json
from ..servers import POLL_SECONDS, Server
from .environment import new_token, with_token
from .trial import Caller, Trial, granted, row

LOCK: Json = {"op": "acquire", "ttl_ms": DIRECT_TTL_MS}
SLOT: Json = {"op": "slot", "ttl_ms": DIRECT_TTL_MS, "slots": 2}
#: A client may repeat an acquire that has had no response for this long, which moves the deadline.
REPEAT_AFTER_MS = 2_000


async def expect_direct_grant(trial: Trial, fields: Json, lease: str) -> None:
    # No acquire is direct in a new leader's grace, and this call outlasts that.
    await trial.client.do("release", guard=(await trial.client.take(**fields)).id)
    for value in [{}, {"value": "v"}] * 5:
        guard = await trial.client.take(**fields, **value)
        held = await trial.home.held(lease)
        assert (held["confirmed"], held.get("value")) == (True, value.get("value")), held
        # A second entry moves the deadline, unless it has the same millisecond. The log's index
        # would also count the leader's own entries.
        if held["held_for_ms"] < REPEAT_AFTER_MS:
            length_ms = held["held_for_ms"] + held["remaining_ms"]  # Both are rounded down.
            assert length_ms in (DIRECT_TTL_MS - 1, DIRECT_TTL_MS), held
        await trial.client.do("release", guard=guard.id)


@row("lock")
async def free_lock_is_granted_directly(trial: Trial) -> None:
    await expect_direct_grant(trial, LOCK, trial.name)


@row("pool")
async def free_slot_is_granted_directly(trial: Trial) -> None:
    await expect_direct_grant(trial, SLOT, f"{trial.name}/0")


@row("pool")
async def slot_from_the_queue_has_its_value(trial: Trial) -> None:
    slot = f"{trial.name}/0"
    token = await trial.occupy(slot)
    waiter = trial.client.ask("slot", slots=1, ttl_ms=DIRECT_TTL_MS, value="v")
    await trial.home.await_waiters(slot, 1)
    await trial.release(token, name=slot)
    await granted(waiter)
    held = await trial.home.held(slot)
    assert (held["confirmed"], held["value"]) == (True, "v"), held


async def expect_no_expiry(server: Server, lease: str, namespace: str = "default") -> None:
    """Waits until the lease is free. No grant of it may have lasted for its ttl."""

    async def is_free() -> bool:
        return not await server.held(lease, namespace)

    await eventually(is_free, pause_min=POLL_SECONDS)
    ends = (await server.ask(f"history?namespace={namespace}&name={lease}"))["ends"]
    assert "expired" not in [entry["end"]["why"] for entry in ends], f"{lease} was left behind"


async def cancel_at_many_delays(trial: Trial, fields: Json, suffix: str) -> None:
    names = [f"{trial.name}/{step}" for step in range(30)]
    for step, name in enumerate(names):
        call = trial.client.ask(**fields, name=name, stoppable=True)
        await asyncio.sleep(step**2 / 50_000)
        await trial.client.do("stop", call=call.id)
        if "token" in await call.response:
            await trial.client.do("release", guard=call.id)
    for name in names:
        await expect_no_expiry(trial.home, name + suffix)


@row("lock")
async def cancelled_calls_leave_no_lease(trial: Trial) -> None:
    await cancel_at_many_delays(trial, LOCK, "")


@row("pool")
async def cancelled_calls_leave_no_slot(trial: Trial) -> None:
    await cancel_at_many_delays(trial, SLOT, "/0")


async def ask_until_granted(client: Caller, relay: Relay, fields: Json) -> Request:
    """Starts a call, and returns while the relay delays its grant."""
    await client.do("get")  # The client connects first.
    request_is_sent = relay.delay_next()
    call = client.ask(**fields)
    await request_is_sent
    await relay.delay_next()
    return call


async def cancel_after_the_grant(trial: Trial, role: str, fields: Json, lease: str) -> None:
    principal = f"{trial.name}/0" if role == "unit" else trial.name
    variables = with_token(trial, await new_token(trial, principal, role))
    relay = trial.new_relay()
    await relay.route(trial.secured.address)
    client = await trial.new_client(f"https://{relay.address}", **variables)
    call = await ask_until_granted(client, relay, fields | {"stoppable": True})
    relay.stall()
    await client.do("stop", call=call.id)
    assert "error" in await call.response
    relay.resume()
    await expect_no_expiry(trial.secured, lease, "prod")


@row("lock")
async def lease_of_a_cancelled_call_is_released(trial: Trial) -> None:
    await cancel_after_the_grant(trial, "unit", LOCK, trial.name)


@row("pool")
async def slot_of_a_cancelled_call_is_released(trial: Trial) -> None:
    await cancel_after_the_grant(trial, "app", SLOT, f"{trial.name}/0")


@row("pool")
async def unit_leaves_no_slot_although_it_cannot_list(trial: Trial) -> None:
    await cancel_after_the_grant(trial, "unit", SLOT, f"{trial.name}/0")


async def close_after_the_grant(trial: Trial, fields: Json, lease: str) -> None:
    relay = trial.new_relay()
    await relay.route(trial.home.address)
    client = await trial.new_client(relay.address, TENURE_HOLDER="a")
    call = await ask_until_granted(client, relay, fields)
    # A slow client could otherwise get the grant before it reads the close.
    relay.stall()
    closed = client.ask("close")
    assert "error" in await call.response
    relay.resume()
    success(await closed.response)
    assert not await trial.home.held(lease)


@row("close")
async def close_releases_the_lease_of_a_call(trial: Trial) -> None:
    await close_after_the_grant(trial, LOCK, trial.name)


@row("close", needs="slot")
async def close_releases_only_the_slot_of_its_call(trial: Trial) -> None:
    # Another process has the same holder name.
    token = await trial.occupy(f"{trial.name}/0", holder="a")
    await close_after_the_grant(trial, SLOT, f"{trial.name}/1")
    assert (await trial.home.held(f"{trial.name}/0"))["token"] == token
