"""The health of the leading call. The tests of outages and other clusters check it too."""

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
