"""Elections, one call at a time."""

from ..fake.table import Json
from .trial import Trial, granted, row, until


def summary(message: Json) -> tuple[str, str, str] | None:
    """The holder, token and value of the `leader` in a response or an event."""
    leader = message["leader"]
    return (leader["holder"], leader["token"], leader.get("value") or "") if leader else None


@row("campaign")
async def value_is_visible_when_the_campaign_returns(trial: Trial) -> None:
    # A grant from the queue starts without a value.
    token = await trial.occupy()
    campaign = trial.client.ask("campaign", holder="a", value="10.0.0.7")
    await trial.home.await_waiters(trial.name, 1)
    await trial.release(token)
    term = await granted(campaign)
    held = await trial.home.held(trial.name)
    assert (held["holder"], held["token"], held["value"]) == ("a", term.token, "10.0.0.7"), held
    assert await trial.client.is_held(term)


@row("proclaim")
async def proclaim_keeps_the_term(trial: Trial) -> None:
    term = await trial.client.take("campaign", value="old")
    await trial.client.do("proclaim", guard=term.id, value="new")
    held = await trial.home.held(trial.name)
    assert (held["token"], held["value"]) == (term.token, "new"), held


@row("resign")
async def resign_elects_the_next_candidate(trial: Trial) -> None:
    term = await trial.client.take("campaign", holder="a")
    rival = trial.client.ask("campaign", holder="b")
    await trial.home.await_waiters(trial.name, 1)
    await trial.client.do("resign", guard=term.id)
    assert not await trial.client.is_held(term)
    assert int((await granted(rival)).token) > int(term.token)


@row("leader")
async def leader_is_the_holder_or_none(trial: Trial) -> None:
    assert summary(await trial.client.do("leader")) is None
    token = await trial.occupy(value="10.0.0.7")
    assert summary(await trial.client.do("leader")) == ("test", token, "10.0.0.7")


@row("observe")
async def observer_sees_each_leader_and_value(trial: Trial) -> None:
    observer = trial.client.start("observe")

    async def sees(state: tuple[str, str, str] | None) -> None:
        await until(lambda: observer.events and summary(observer.events[-1]) == state, observer)

    await sees(None)
    token = await trial.occupy(value="old")
    await sees(("test", token, "old"))
    await trial.home.ask("extend", name=trial.name, token=token, instance="1", value="new")
    await sees(("test", token, "new"))
    await trial.release(token)
    await sees(None)
