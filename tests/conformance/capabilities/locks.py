"""Taking leases, holding them, and giving them up."""

from ..client import LONG_TTL_MS, success
from .trial import Trial, granted, refusal, row


@row("lock")
async def lock_waits_for_the_holder(trial: Trial) -> None:
    token = await trial.occupy()
    waiter = trial.client.ask("acquire", holder="a")
    await trial.home.await_waiters(trial.name, 1)
    assert not waiter.response.done()
    await trial.release(token)
    guard = await granted(waiter)
    held = await trial.home.held(trial.name)
    assert (held["holder"], held["token"], held["confirmed"]) == ("a", guard.token, True), held


@row("try")
async def try_takes_only_a_free_lease(trial: Trial) -> None:
    token = await trial.occupy()
    assert refusal(await trial.client.ask().response) in ("held", "still_held")
    await trial.release(token)
    guard = await trial.client.take()
    assert (await trial.home.held(trial.name))["token"] == guard.token


@row("tasks queue")
async def tasks_of_one_client_take_turns(trial: Trial) -> None:
    guard = await trial.client.take("acquire", queued=True)
    waiters = []
    for count in (1, 2):
        waiters.append(trial.client.ask("acquire", queued=True))
        await trial.home.await_waiters(trial.name, count)
    for waiter in waiters:
        assert not waiter.response.done() and await trial.client.is_held(guard)
        await trial.client.do("release", guard=guard.id)
        previous, guard = guard, await granted(waiter)
        assert int(guard.token) > int(previous.token)


@row("pool")
async def pool_admits_as_many_holders_as_it_has_slots(trial: Trial) -> None:
    first, second = [await trial.client.do("slot", slots=2, ttl_ms=LONG_TTL_MS) for _ in range(2)]
    assert {first["slot"], second["slot"]} == {0, 1}
    third = trial.client.ask("slot", slots=2)
    await trial.home.await_waiters(f"{trial.name}/0", 1)
    await trial.client.do("release", guard=second["id"])
    assert success(await third.response)["slot"] == second["slot"]


@row("several leases")
async def several_leases_are_held_together(trial: Trial) -> None:
    names = [f"{trial.name}/a", f"{trial.name}/b"]
    token = await trial.occupy(names[1])
    group = trial.client.ask("all", names=names)
    await trial.home.await_waiters(names[1], 1)
    await trial.release(token, name=names[1])
    tokens = success(await group.response)["tokens"]
    assert tokens == {name: (await trial.home.held(name))["token"] for name in names}
    await trial.client.do("release", guard=group.id)
    assert [await trial.home.held(name) for name in names] == [{}, {}]


@row("is held")
async def lease_is_held_beyond_its_first_ttl(trial: Trial) -> None:
    ttl_ms = 9_000
    guard = await trial.client.take(ttl_ms=ttl_ms)
    await trial.home.await_age(trial.name, ttl_ms + 500)
    assert await trial.client.is_held(guard)
    await trial.client.do("release", guard=guard.id)
    assert not await trial.client.is_held(guard)


@row("loss")
async def loss_is_reported(trial: Trial) -> None:
    guard = await trial.client.take(ttl_ms=9_000)
    lost = trial.client.start("lost", guard=guard.id)
    assert await trial.client.is_held(guard) and not lost.response.done()
    await trial.revoke(guard.token, now=True)
    success(await lost.response)
    assert not await trial.client.is_held(guard)


@row("notice of a revoke")
async def notice_comes_while_the_lease_is_held(trial: Trial) -> None:
    guard = await trial.client.take(ttl_ms=15_000)
    ending = trial.client.start("ending", guard=guard.id)
    assert await trial.client.is_held(guard) and not ending.response.done()
    await trial.revoke(guard.token, why="maintenance")
    assert success(await ending.response)["held"] is True


@row("notice of a revoke")
async def notice_also_comes_at_a_loss_and_at_a_release(trial: Trial) -> None:
    lost = await trial.client.take(ttl_ms=9_000)
    await trial.revoke(lost.token, now=True)
    assert (await trial.client.do("ending", guard=lost.id))["held"] is False
    released = await trial.client.take(name=f"{trial.name}/released")
    ending = trial.client.start("ending", guard=released.id)
    await trial.client.do("release", guard=released.id)
    assert success(await ending.response)["held"] is False


@row("value")
async def readers_see_a_new_value_under_the_same_token(trial: Trial) -> None:
    guard = await trial.client.take()
    await trial.client.do("set_value", guard=guard.id, value="half done")
    held = await trial.home.held(trial.name)
    assert (held["token"], held["value"]) == (guard.token, "half done"), held


@row("release")
async def release_frees_the_lease(trial: Trial) -> None:
    guard = await trial.client.take()
    await trial.client.do("release", guard=guard.id)
    assert await trial.home.why_ended(trial.name, guard.token) == "released"
    await trial.occupy()


@row("release with a cooldown")
async def cooldown_blocks_the_lease(trial: Trial) -> None:
    guard = await trial.client.take()
    await trial.client.do("release", guard=guard.id, cooldown_ms=LONG_TTL_MS)
    assert not await trial.client.is_held(guard)
    assert await trial.home.why_ended(trial.name, guard.token) == "released"
    assert refusal(await trial.client.ask(holder="b").response) == "cooldown"


@row("transfer")
async def transfer_overtakes_the_queue(trial: Trial) -> None:
    guard = await trial.client.take(holder="a")
    waiters = {}
    for count, holder in enumerate(("b", "c"), 1):
        waiters[holder] = trial.client.ask("acquire", holder=holder, queued=True)
        await trial.home.await_waiters(trial.name, count)
    await trial.client.do("transfer", guard=guard.id, to="c")
    assert not await trial.client.is_held(guard)
    await granted(waiters["c"])
    assert await trial.home.why_ended(trial.name, guard.token) == "transferred"
    assert not waiters["b"].response.done()
