"""The health of the leading call. The tests of outages and other clusters check it too."""

import time

from rig import eventually

from .trial import Trial, row, started


@row("health")
async def follower_and_leader_are_healthy(trial: Trial) -> None:
    token = await trial.occupy()
    lead = trial.client.ask("lead")
    await trial.home.await_waiters(trial.name, 1)
    assert await trial.client.health(lead) == (True, False)
    await trial.release(token)
    await started(lead)
    assert await trial.client.health(lead) == (True, True)


@row("health")
async def work_that_outlives_its_lease_by_a_ttl_is_unhealthy(trial: Trial) -> None:
    ttl_seconds, before_the_loss = 5, time.monotonic()
    lead = trial.client.ask("lead", ttl_ms=ttl_seconds * 1_000, linger_ms=600_000)
    await trial.revoke(await started(lead), now=True)

    async def is_unhealthy() -> bool:
        return await trial.client.health(lead) == (False, False)

    await eventually(is_unhealthy)
    assert time.monotonic() - before_the_loss > 0.9 * ttl_seconds, "unhealthy too early"


@row("health")
async def failed_lead_is_unhealthy(trial: Trial) -> None:
    lead = trial.client.ask("lead", fail=True)
    await lead.response
    assert await trial.client.health(lead) == (False, False)
