"""The four points of the rule "work stops in time", for leaders, jobs, shards and locks."""

import time
from dataclasses import dataclass
from functools import partial
from typing import Any

from rig import eventually

from ..client import LONG_TTL_MS, Request, success
from ..fake.table import Json
from .failures import CAUSE, overdue_cron
from .interruptions import start_job
from .mistakes import warnings
from .trial import TIME_LIMIT_SECONDS, Caller, Trial, row, started, until

#: Far less than the time that a suspend leaves of a belief with the long ttl.
PROMPT_SECONDS = 45


@dataclass(frozen=True)
class Work:
    """A running work that ends `linger_ms` after it has been asked to stop."""

    call: Request
    lease: str
    token: str

    def has(self, event: str) -> bool:
        return any(one.get(event) == self.token for one in self.call.events)


async def start_works(trial: Trial, client: Caller, **options: Any) -> dict[str, Work]:
    """Starts one work of each kind that the client has."""
    job = await start_job(trial, client, **options)
    works = {"job": Work(job.call, job.leases[0], job.token)}
    for op in ("lead", "with_lock"):
        call = client.ask(op, name=f"{trial.name}/{op}", **options)
        works[op] = Work(call, f"{trial.name}/{op}", await started(call))
    if trial.has("slot"):
        call = client.ask("shards", name=f"{trial.name}/pool", count=1, **options)
        works["shards"] = Work(call, f"{trial.name}/pool/0", await started(call))
    return works


async def expect_prompt_stop(works: dict[str, Work]) -> None:
    began = time.monotonic()
    for kind, work in works.items():
        await until(partial(work.has, "cancelled"))
        assert time.monotonic() - began < PROMPT_SECONDS, f"the work of {kind} was stopped late"


async def is_healthy(client: Caller) -> bool:
    return bool((await client.do("health"))["healthy"])


async def expect_stuck(trial: Trial, client: Caller, works: dict[str, Work], reason: str) -> None:
    async def is_shown() -> bool:
        shown = (await trial.home.ask("activity"))["stuck_work"]
        names = {one["name"] for one in shown if one["reason"] == reason}
        return names >= {work.lease for work in works.values()}

    await eventually(is_shown, TIME_LIMIT_SECONDS, pause_min=1)
    assert not await is_healthy(client)
    assert not (await client.health(works["lead"].call))[0]


@row("stop margin")
async def all_work_is_asked_to_stop_a_fifth_of_the_ttl_before_a_loss(trial: Trial) -> None:
    relay = trial.new_relay()
    await relay.route(trial.home.address)
    client = await trial.new_client(relay.address)
    works = await start_works(trial, client, linger_ms=LONG_TTL_MS)
    await relay.route(None)
    # The belief ends after 98 % of the ttl.
    await client.suspend(LONG_TTL_MS * 4 // 5)
    await expect_prompt_stop(works)
    assert await is_healthy(client)


@row("lock with work")
async def all_work_is_asked_to_stop_at_a_revoke(trial: Trial) -> None:
    client = await trial.new_client(trial.home.endpoint)
    works = await start_works(trial, client, linger_ms=100)
    for work in works.values():
        await trial.home.ask("revoke", name=work.lease, token=work.token)
    # An extend is due now, and the margin is minutes away.
    await client.suspend(LONG_TTL_MS // 2)
    await expect_prompt_stop(works)
    assert "error" in await works["with_lock"].call.response, "work that was cut short succeeded"


@row("lock with work")
async def all_work_keeps_its_lease_until_it_has_ended(trial: Trial) -> None:
    ttl_ms = 12_000
    client = await trial.new_client(trial.home.endpoint)
    works = await start_works(trial, client, ttl_ms=ttl_ms, linger_ms=ttl_ms + 5_000)
    client.start("close")
    if "shards" in works:
        client.start("stop", call=works["shards"].call.id)
    for kind, work in works.items():
        await until(partial(work.has, "stopped"))
        why = await eventually(partial(trial.home.why_ended, work.lease, work.token))
        assert why == "released", f"the lease of {kind} has ended before its work"


@row("lock with work")
async def loss_fails_the_call_of_a_lock(trial: Trial) -> None:
    call = trial.client.ask("with_lock", ttl_ms=9_000, linger_ms=100)
    await trial.revoke(await started(call), now=True)
    assert "error" in await call.response


@row("lock with work")
async def lock_is_released_when_its_work_ends(trial: Trial) -> None:
    for fields, error in (({"returns": True}, None), ({"fail": True}, "work")):
        call = trial.client.ask("with_lock", **fields)
        assert (await call.response).get("error") == error
        assert await trial.home.why_ended(trial.name, await started(call)) == "released"


@row("restart after a failure")
async def failed_leader_campaigns_again_after_five_seconds(trial: Trial) -> None:
    began = time.monotonic()
    lead = trial.client.ask("lead", fail=True)
    await started(lead, 2)
    assert time.monotonic() - began >= 5
    await trial.client.do("stop", call=lead.id)
    success(await lead.response)


@row("restart after a failure")
async def panic_is_logged_and_counted_and_ends_nothing(trial: Trial) -> None:
    client = await trial.new_client(trial.home.endpoint)
    leader, job, pool = (f"{trial.name}/{kind}" for kind in ("leader", "job", "pool"))
    options: Json = {"panic": True, "restart_after_ms": 300}
    calls = [client.ask("lead", name=leader, fail=True, **options)]
    cron = await overdue_cron(trial.home, f"{job}/0")
    calls.append(client.ask("schedules", name=job, count=1, cron=cron, fail=True, panic=True))
    if trial.has("slot"):
        calls.append(client.ask("shards", name=pool, count=1, fail_slot=0, **options))
        await started(calls[-1], 2)

    async def leader_is_counted() -> bool:
        elections = (await trial.home.ask("activity"))["unstable_elections"]
        return any(
            one["last_term"]["name"] == leader and one.get("last_error") for one in elections
        )

    async def job_is_counted() -> bool:
        [found] = (await trial.home.ask(f"jobs?prefix={job}/"))["jobs"]
        return bool(found["attempts"][0]["state"] == "failed")

    await eventually(leader_is_counted, TIME_LIMIT_SECONDS, pause_min=1)
    await eventually(job_is_counted, TIME_LIMIT_SECONDS, pause_min=1)
    assert warnings(client, CAUSE)
    assert await is_healthy(client)
    assert not any(call.response.done() or {"failed"} <= {*call.events[-1]} for call in calls)


@row("health")
async def work_that_outlives_its_lease_is_unhealthy_and_shown(trial: Trial) -> None:
    client = await trial.new_client(trial.home.endpoint)
    works = await start_works(trial, client, linger_ms=LONG_TTL_MS)
    assert await is_healthy(client)
    for work in works.values():
        await trial.home.ask("revoke", name=work.lease, token=work.token, now=True)
    await client.suspend(LONG_TTL_MS // 2)
    await expect_stuck(trial, client, works, "outlived_lease")


@row("health")
async def health_returns_when_late_work_has_ended(trial: Trial) -> None:
    client = await trial.new_client(trial.home.endpoint)
    lead = client.ask("lead", linger_ms=12_000)
    await trial.revoke(await started(lead), now=True)

    async def is_unhealthy() -> bool:
        return not await is_healthy(client)

    await eventually(is_unhealthy)
    await started(lead, 2)
    assert await is_healthy(client)


@row("health")
async def work_that_ignores_a_stop_for_a_minute_is_unhealthy_and_shown(trial: Trial) -> None:
    client = await trial.new_client(trial.home.endpoint)
    works = await start_works(trial, client, linger_ms=LONG_TTL_MS)
    began = time.monotonic()
    for work in works.values():
        await trial.home.ask("revoke", name=work.lease, token=work.token)
    await client.suspend(LONG_TTL_MS // 2)
    await expect_prompt_stop(works)
    await expect_stuck(trial, client, works, "ignores_stop")
    assert time.monotonic() - began >= 59, "work that stops slowly was reported too early"
