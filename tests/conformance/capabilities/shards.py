"""Balanced shards. Both workers run in one driver, whose output has the order of their events."""

import math

from rig import eventually

from ..client import Request, success
from .lead import LINGER_MS
from .trial import Trial, row, until

COUNT = 6


def running(worker: Request) -> dict[int, str]:
    """The token of each slot whose work has started, and not stopped."""
    found = {}
    for event in worker.events:
        if "started" in event:
            found[event["slot"]] = event["started"]
        elif "stopped" in event and found.get(event["slot"]) == event["stopped"]:
            del found[event["slot"]]
    return found


def times(worker: Request, kind: str) -> dict[int, float]:
    """When each slot last had this kind of event."""
    return {event["slot"]: event["at_ms"] for event in worker.events if kind in event}


async def sole_worker(trial: Trial, **fields: object) -> Request:
    worker = trial.client.ask("shards", count=COUNT, **fields)
    await until(lambda: len(times(worker, "started")) == COUNT, worker)
    return worker


@row("shards")
async def new_worker_gets_its_share_after_the_work_has_stopped(trial: Trial) -> None:
    # Calls with one holder name are still two workers.
    first = await sole_worker(trial, holder="same", linger_ms=LINGER_MS)
    tokens = running(first)
    second = trial.client.ask("shards", count=COUNT, holder="same")
    await until(lambda: len(running(second)) == COUNT // 2, first, second)
    assert running(first) == {slot: tokens[slot] for slot in range(COUNT // 2)}
    for slot, token in running(second).items():
        assert int(token) > int(tokens[slot])
        assert times(second, "started")[slot] >= times(first, "stopped")[slot]


@row("shards")
async def stopped_worker_releases_its_shards_after_their_work(trial: Trial) -> None:
    first = await sole_worker(trial, linger_ms=LINGER_MS)
    second = trial.client.ask("shards", count=COUNT)
    await until(lambda: len(running(second)) == COUNT // 2, first, second)
    await trial.client.do("stop", call=first.id)
    success(await first.response)
    assert not running(first)
    await until(lambda: len(running(second)) == COUNT, second)
    for slot, stopped_at in times(first, "stopped").items():
        assert times(second, "started")[slot] >= stopped_at


@row("shards")
async def revoked_shard_stops_and_no_other(trial: Trial) -> None:
    # With the long ttl, only a watch can report the revoke. That watch may start after the grants.
    worker = await sole_worker(trial, ttl_ms=60_000)
    tokens = running(worker)
    await trial.home.ask("revoke", name=f"{trial.name}/2", token=tokens[2])
    await until(lambda: running(worker).get(2, tokens[2]) != tokens[2], worker)
    assert times(worker, "cancelled").keys() == {2}


@row("shards")
async def regained_shard_waits_for_the_work_of_its_lost_grant(trial: Trial) -> None:
    worker = await sole_worker(trial, ttl_ms=60_000, linger_ms=LINGER_MS)
    lost = running(worker)[2]
    await trial.home.ask("revoke", name=f"{trial.name}/2", token=lost, now=True)
    await until(lambda: running(worker).get(2, lost) != lost, worker)
    assert times(worker, "started")[2] >= times(worker, "stopped").get(2, math.inf)


@row("shards")
async def failed_work_starts_again_under_its_grant_and_shows_in_the_value(trial: Trial) -> None:
    worker = await sole_worker(trial, fail_slot=1, restart_after_ms=300)

    def starts() -> list[str]:
        return [it["started"] for it in worker.events if "started" in it and it["slot"] == 1]

    await until(lambda: len(starts()) >= 3, worker)
    assert len(set(starts())) == 1
    assert not times(worker, "cancelled")

    async def published() -> object:
        return (await trial.home.held(f"{trial.name}/1")).get("value")

    value = await eventually(published)
    assert value.lower().startswith("failing: ") and "requested" not in value, value
    assert any(f"{trial.name}/1" in line and "requested" in line for line in trial.client.logged)
    await trial.client.do("stop", call=worker.id)


@row("shards")
async def different_count_is_logged(trial: Trial) -> None:
    first = await sole_worker(trial)
    second = trial.client.ask("shards", count=COUNT + 1)

    def is_logged() -> bool:
        return any(trial.name in line and "same count" in line for line in trial.client.logged)

    await until(is_logged, first, second)


@row("shards")
async def wrong_count_ends_the_call(trial: Trial) -> None:
    for count in (0, 1_025):
        response = await trial.client.ask("shards", count=count).response
        assert response.get("error") in ("usage", "refused"), response
