"""The leading call.

A rival waits in the same driver as the leader. The driver's output then has the order of the
leader's events and the rival's grant.
"""

from ..client import LONG_TTL_MS, Request, success
from ..fake.table import Json
from .trial import Trial, granted, row, started, until

#: A client that does not wait for its work gives the lease away within this time.
LINGER_MS = 1_500


def term(token: str) -> list[Json]:
    """The events of a term whose work was cancelled."""
    return [{"started": token}, {"cancelled": token}, {"stopped": token}]


async def queue_rival(trial: Trial) -> Request:
    rival = trial.client.ask("acquire", holder="rival", queued=True)
    await trial.home.await_waiters(trial.name, 1)
    return rival


@row("lead")
async def revoked_leader_releases_after_its_work_and_campaigns_again(trial: Trial) -> None:
    # With the long ttl, only a watch can report the revoke, and only a release frees the lease.
    lead = trial.client.ask("lead", holder="a", value="10.0.0.7", linger_ms=LINGER_MS)
    first = await started(lead)
    assert (await trial.home.held(trial.name))["value"] == "10.0.0.7"
    rival = await queue_rival(trial)
    await trial.revoke(first)
    guard = await granted(rival)
    assert lead.events == term(first)
    await trial.client.do("release", guard=guard.id)
    second = await started(lead, 2)
    held = await trial.home.held(trial.name)
    assert (held["token"], held["value"]) == (second, "10.0.0.7"), held


@row("lead")
async def next_term_waits_for_the_work_of_a_lost_one(trial: Trial) -> None:
    lead = trial.client.ask("lead", linger_ms=LINGER_MS)
    first = await started(lead)
    await trial.revoke(first, now=True)
    second = await started(lead, 2)
    assert lead.events == [*term(first), {"started": second}]
    assert int(second) > int(first)


@row("lead")
async def lead_outlasts_an_outage(trial: Trial) -> None:
    relay = trial.new_relay()
    await relay.route(trial.home.address)
    client = await trial.new_client(relay.address)
    lead = client.ask("lead", ttl_ms=4_000)
    await started(lead)
    await relay.route(None)
    await until(lambda: "stopped" in lead.events[-1], lead)
    # The work ends a moment before its term.
    while (health := await client.health(lead)) == (True, True):
        pass
    assert health == (True, False)
    terms = len(lead.events) // 3
    await relay.route(trial.home.address)
    await started(lead, terms + 1)


@row("lead")
async def lead_waits_for_a_cooldown(trial: Trial) -> None:
    token = await trial.occupy()
    lead = trial.client.ask("lead")
    await trial.home.await_waiters(trial.name, 1)
    await trial.release(token, cooldown_ms=2_000)
    await started(lead)


@row("lead")
async def work_that_returns_releases_and_ends_the_call(trial: Trial) -> None:
    lead = trial.client.ask("lead", returns=True)
    success(await lead.response)
    [token] = [event["started"] for event in lead.events if "started" in event]
    assert await trial.home.why_ended(trial.name, token) == "released"


@row("stop leading")
async def shutdown_keeps_the_lease_until_the_work_has_ended(trial: Trial) -> None:
    # The work lingers beyond the ttl, so the lease expires unless the client still extends it.
    lead = trial.client.ask("lead", holder="a", ttl_ms=9_000, linger_ms=11_000)
    token = await started(lead)
    rival = await queue_rival(trial)
    stop = trial.client.start("stop", call=lead.id)
    await granted(rival)
    assert lead.events == term(token)
    success(await lead.response)
    success(await stop.response)
    assert await trial.home.why_ended(trial.name, token) == "released"


@row("stop leading")
async def stopped_follower_leaves_the_queue(trial: Trial) -> None:
    await trial.occupy()
    lead = trial.client.start("lead", ttl_ms=LONG_TTL_MS)
    await trial.home.await_waiters(trial.name, 1)
    await trial.client.do("stop", call=lead.id)
    success(await lead.response)
    assert lead.events == []
    await trial.home.await_waiters(trial.name, 0)


@row("lead")
async def work_that_drops_a_cancellation_is_still_cancelled(trial: Trial) -> None:
    lead = trial.client.ask("lead", drop_cancellation=True, linger_ms=LINGER_MS)
    first = await started(lead)
    await trial.revoke(first, now=True)
    second = await started(lead, 2)
    assert lead.events == [*term(first), {"started": second}], "the cleanup was cut short"


@row("stop leading")
async def shutdown_during_a_cancellation_is_final(trial: Trial) -> None:
    async def stop_after_a_revoke(*, now: bool) -> None:
        lead = trial.client.ask("lead", linger_ms=3 * LINGER_MS)
        token = await started(lead)
        await trial.revoke(token, now=now)
        await until(lambda: {"cancelled": token} in lead.events, lead)
        await trial.client.do("stop", call=lead.id)
        success(await lead.response)
        assert lead.events == term(token)
        assert not await trial.home.held(trial.name)

    await stop_after_a_revoke(now=False)
    await stop_after_a_revoke(now=True)
