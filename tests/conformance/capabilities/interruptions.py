"""Work that is cancelled: by its caller, by a loss, by a close of the client, or by the margin."""

import time
from dataclasses import dataclass
from typing import Any

from ..client import LONG_TTL_MS, Request, success
from ..fake.table import Json
from .lead import term
from .occurrences import cooldown_ms, expect_release, marker
from .trial import Caller, Trial, row, started, until

#: Well below the 3 s for which a close waits.
LINGER_MS = 700


@dataclass(frozen=True)
class Job:
    """A running job that returns without an error after its cancellation."""

    call: Request
    token: str
    #: The job's own lease, and then its marker.
    leases: list[str]


async def start_job(trial: Trial, client: Caller, **options: Any) -> Job:
    name = f"{trial.name}/job"
    call = client.ask("occurrence", name=name, key="k", **{"linger_ms": LINGER_MS} | options)
    return Job(call, success(await call.response)["token"], [name, f"{name}/for/k"])


async def expect_failure(trial: Trial, client: Caller, job: Job) -> str:
    """The job's call must fail, and leave its leases free. Returns the error."""
    await until(lambda: {"stopped": job.token} in job.call.events)
    response = await client.start("release", guard=job.call.id).response
    assert "error" in response, f"the cancelled job {job.leases[0]} counts as a success"
    await expect_release(trial, *job.leases)
    return str(response["error"])


async def expect_terminated_report(trial: Trial) -> None:
    [job] = (await trial.home.ask(f"jobs?prefix={trial.name}/"))["jobs"]
    assert job["attempts"][0]["state"] == "terminated", job


async def expect_held(trial: Trial, job: Job) -> None:
    for name in job.leases:
        assert await trial.home.held(name), f"{name} is free while its job still runs"


@row("cancel a job")
async def cancelled_job_is_no_success(trial: Trial) -> None:
    job = await start_job(trial, trial.client)
    await trial.client.do("stop", call=job.call.id)
    assert await expect_failure(trial, trial.client, job) == "interrupted"
    await expect_terminated_report(trial)


@row("cancel a job")
async def job_that_returns_after_a_loss_is_no_success(trial: Trial) -> None:
    job = await start_job(trial, trial.client, ttl_ms=9_000)
    await trial.home.ask("revoke", name=job.leases[0], token=job.token, now=True)
    await expect_failure(trial, trial.client, job)


@row("close")
async def close_releases_when_the_work_has_ended(trial: Trial) -> None:
    client = await trial.new_client(trial.home.endpoint)
    job = await start_job(trial, client)
    lead = client.ask("lead", linger_ms=LINGER_MS)
    token = await started(lead)
    await client.do("close")
    assert lead.events == term(token)
    assert job.call.events == term(job.token)[1:], "the close did not wait for the job"
    assert await expect_failure(trial, client, job) == "interrupted"
    await expect_terminated_report(trial)
    success(await lead.response)
    await expect_release(trial, trial.name)


@row("close")
async def close_does_not_free_the_leases_of_slow_work(trial: Trial) -> None:
    client = await trial.new_client(trial.home.endpoint)
    job = await start_job(trial, client, linger_ms=LONG_TTL_MS)
    lead = client.ask("lead", linger_ms=LONG_TTL_MS)
    await started(lead)
    began = time.monotonic()
    # The close may report the leases that it leaves.
    await client.start("close").response
    assert time.monotonic() - began > 2.9, "the close did not wait for the work"
    await expect_held(trial, job)
    assert await trial.home.held(trial.name)
    assert job.call.events == [{"cancelled": job.token}]


@row("close")
async def work_that_outlasts_a_close_keeps_its_grants(trial: Trial) -> None:
    ttl_ms = 12_000
    client = await trial.new_client(trial.home.endpoint)
    job = await start_job(trial, client, ttl_ms=ttl_ms, linger_ms=ttl_ms + 5_000)
    await client.do("close")
    await expect_failure(trial, client, job)
    assert await trial.home.why_ended(job.leases[0], job.token) == "released"


@row("close", except_for=["rust", "python", "python-sync", "go", "node"])
async def closed_client_extends_its_leases_until_their_work_ends(trial: Trial) -> None:
    ttl_ms = 12_000
    client = await trial.new_client(trial.home.endpoint)
    job = await start_job(trial, client, ttl_ms=ttl_ms, linger_ms=ttl_ms + 4_000)
    guard = await client.take(ttl_ms=ttl_ms)
    await client.do("close")
    assert await expect_failure(trial, client, job) == "interrupted"
    assert await trial.home.why_ended(job.leases[0], job.token) == "released"
    assert await client.is_held(guard)
    await client.do("release", guard=guard.id)
    assert await trial.home.why_ended(trial.name, guard.token) == "released"


@row("close")
async def job_that_returned_before_the_close_is_a_success(trial: Trial) -> None:
    relay = trial.new_relay()
    await relay.route(trial.home.address)
    client = await trial.new_client(relay.address)
    job = await client.take("occurrence", key="k")
    release_is_sent = relay.delay_next()
    result = client.start("release", guard=job.id)
    await release_is_sent
    await client.do("close")
    success(await result.response)
    assert await cooldown_ms(trial, marker(trial))


@row("stop margin")
async def margin_cancels_the_work_while_its_leases_are_held(trial: Trial) -> None:
    relay = trial.new_relay()
    await relay.route(trial.home.address)
    client = await trial.new_client(relay.address)
    options: Json = {"stop_margin_ms": LONG_TTL_MS // 3, "linger_ms": LONG_TTL_MS}
    job = await start_job(trial, client, **options)
    lead = client.ask("lead", **options)
    token = await started(lead)
    await relay.route(None)
    began = time.monotonic()
    await client.suspend(LONG_TTL_MS * 2 // 3)
    await until(lambda: {"cancelled": token} in lead.events, lead)
    await until(lambda: job.call.events)
    assert time.monotonic() - began < 90, "the work ran until the end of its belief"
    await relay.route(trial.home.address)
    await client.take("acquire", name=f"{trial.name}/reconnected")
    await expect_held(trial, job)
    assert (await trial.home.held(trial.name))["token"] == token


@row("stop margin")
async def cancellation_by_the_margin_is_final(trial: Trial) -> None:
    relay = trial.new_relay()
    await relay.route(trial.home.address)
    client = await trial.new_client(relay.address)
    # The cluster is back, and extends succeed again, before the work ends.
    options: Json = {"stop_margin_ms": LONG_TTL_MS // 3, "linger_ms": 4_000}
    job = await start_job(trial, client, **options)
    lead = client.ask("lead", **options)
    first = await started(lead)
    await relay.route(None)
    await client.suspend(LONG_TTL_MS * 2 // 3)
    await until(lambda: len(lead.events) > 1 and job.call.events, lead)
    await relay.route(trial.home.address)
    await expect_failure(trial, client, job)
    assert int(await started(lead, 2)) > int(first)


@row("stop margin")
async def extends_postpone_the_margin(trial: Trial) -> None:
    options: Json = {"ttl_ms": 15_000, "stop_margin_ms": 3_000}
    job = await start_job(trial, trial.client, **options)
    lead = trial.client.ask("lead", **options)
    token = await started(lead)
    await trial.home.await_age(trial.name, 13_000)
    assert lead.events == [{"started": token}]
    assert not job.call.events


@row("stop margin")
async def margin_is_at_most_half_of_the_ttl(trial: Trial) -> None:
    calls: list[Json] = [{"op": "occurrence", "key": "k"}, {"op": "lead", "fail": True}]
    for fields in calls:
        response = await trial.client.ask(**fields, stop_margin_ms=LONG_TTL_MS // 2 + 1).response
        assert response.get("error") == "usage", (fields, response)
    await trial.client.take("occurrence", key="k", stop_margin_ms=LONG_TTL_MS // 2)
