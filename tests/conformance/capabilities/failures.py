"""Work that fails, and leases that are lost: the next campaign, and the client's log."""

import time
from datetime import UTC, datetime, timedelta

from ..client import LONG_TTL_MS, success
from ..servers import Api
from .mistakes import expect_warning, warnings
from .occurrences import expect_release
from .trial import Trial, row, started, until

PAUSE_MS = 1_500
#: The message of the error that a driver's work fails with.
CAUSE = "the work has failed, as requested"


@row("restart after a failure")
async def failed_leader_campaigns_again_after_each_pause(trial: Trial) -> None:
    began = time.monotonic()
    lead = trial.client.ask("lead", fail=True, restart_after_ms=PAUSE_MS)
    tokens = [await started(lead, term) for term in (1, 2, 3)]
    assert time.monotonic() - began >= 2 * PAUSE_MS / 1_000
    await trial.client.do("stop", call=lead.id)
    success(await lead.response)
    for token in tokens:
        assert await trial.home.why_ended(trial.name, token) == "released"


@row("restart after a failure")
async def restart_without_a_pause_does_not_flood_the_cluster(trial: Trial) -> None:
    began = time.monotonic()
    lead = trial.client.ask("lead", fail=True, restart_after_ms=1)
    await started(lead, 6)
    assert time.monotonic() - began >= 1
    await trial.client.do("stop", call=lead.id)


@row("restart after a failure")
async def pausing_candidate_holds_nothing_and_can_be_stopped(trial: Trial) -> None:
    lead = trial.client.ask("lead", fail=True, restart_after_ms=LONG_TTL_MS)
    token = await started(lead)
    await expect_release(trial, trial.name)
    assert await trial.client.health(lead) == (True, False)
    assert not lead.response.done(), lead.response.result()
    await trial.client.do("stop", call=lead.id)
    success(await lead.response)
    assert lead.events == [{"started": token}]


@row("restart after a failure")
async def revoke_causes_no_pause(trial: Trial) -> None:
    lead = trial.client.ask("lead", restart_after_ms=LONG_TTL_MS)
    await trial.revoke(await started(lead))
    await started(lead, 2)
    await trial.client.do("stop", call=lead.id)


async def overdue_cron(api: Api, name: str) -> str:
    """Reports yesterday's run of a daily job, so that a schedule catches up at once."""
    ran_at = datetime.now(UTC) - timedelta(days=1, minutes=2)
    cron = f"{ran_at.minute} {ran_at.hour} * * *"
    grant = await api.occupy(name)
    report = {
        "occurrence": f"{ran_at:%Y-%m-%dT%H:%M}",
        "started_at_ms": int(ran_at.timestamp() * 1_000),
        "outcome": "succeeded",
        "ran_ms": 1,
    }
    await api.ask("report", **grant, **report, cron=cron, zone="UTC")
    await api.ask("release", **grant)
    return cron


@row("lead")
async def each_failure_of_work_is_logged_once(trial: Trial) -> None:
    client = await trial.new_client(trial.home.endpoint)
    restarted, job = (f"{trial.name}/{kind}" for kind in ("restarted", "job"))
    await started(client.ask("lead", name=restarted, fail=True, restart_after_ms=LONG_TTL_MS))
    cron = await overdue_cron(trial.home, f"{job}/0")
    await started(client.ask("schedules", name=job, count=1, cron=cron, fail=True))
    # The cause may follow in a stack trace.
    await until(lambda: len(warnings(client, CAUSE)) >= 2)
    for name in (restarted, job):
        await expect_warning(client, name, "failed")


@row("loss")
async def each_loss_is_logged_once(trial: Trial) -> None:
    relay = trial.new_relay()
    await relay.route(trial.home.address)
    client = await trial.new_client(relay.address)
    # The names must not contain the causes.
    released, leader, lock, expired = (f"{trial.name}/{letter}" for letter in "abcd")
    await client.do("release", guard=(await client.take(name=released)).id)

    lead = client.ask("lead", name=leader)
    await trial.home.ask("revoke", name=leader, token=await started(lead))
    await started(lead, 2)
    await client.do("stop", call=lead.id)
    success(await lead.response)

    guard = await client.take(name=lock, ttl_ms=15_000)
    await trial.home.ask("revoke", name=lock, token=guard.token, now=True)
    await client.do("lost", guard=guard.id)

    guard = await client.take(name=expired, ttl_ms=6_000)
    await relay.route(None)
    await client.do("lost", guard=guard.id)

    for name in (expired, lock, leader):
        await expect_warning(client, name)
    assert warnings(client, lock, "revoke") and warnings(client, leader, "revoke"), client.logged
    assert not warnings(client, "suspend") and not warnings(client, released), client.logged
