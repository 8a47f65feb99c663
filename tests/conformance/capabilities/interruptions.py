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
#: The operation and the fields of each kind of job.
KINDS: dict[str, Json] = {
    "period": {"op": "once", "period_ms": LONG_TTL_MS},
    "unit": {"op": "occurrence", "each": 3_600},
    "key": {"op": "occurrence", "key": "k"},
}


@dataclass(frozen=True)
class Job:
    """A running job that returns without an error after its cancellation."""

    call: Request
    token: str
    #: The job's own lease, and then its marker if it has one.
    leases: list[str]


def kinds_of(trial: Trial) -> dict[str, Json]:
    return {kind: fields for kind, fields in KINDS.items() if trial.has(fields["op"], *fields)}


async def start_jobs(trial: Trial, client: Caller, **options: Any) -> list[Job]:
    """Starts one job of each kind."""
    jobs = []
    for kind, fields in kinds_of(trial).items():
        name = f"{trial.name}/{kind}"
        request: dict[str, Any] = {"linger_ms": LINGER_MS} | fields | options
        call = client.ask(name=name, **request)
        response = success(await call.response)
        markers = [] if kind == "period" else [f"{name}/for/{response['key']}"]
        jobs.append(Job(call, response["token"], [name, *markers]))
    return jobs


async def expect_failure(trial: Trial, client: Caller, job: Job) -> str:
    """The job's call must fail, and leave its leases free. Returns the error."""
    await until(lambda: {"stopped": job.token} in job.call.events)
    response = await client.start("release", guard=job.call.id).response
    assert "error" in response, f"the cancelled job {job.leases[0]} counts as a success"
    await expect_release(trial, *job.leases)
    return str(response["error"])


async def expect_terminated_reports(trial: Trial) -> None:
    jobs = (await trial.home.ask(f"jobs?prefix={trial.name}/"))["jobs"]
    assert {job["attempts"][0]["state"] for job in jobs} == {"terminated"}, jobs


async def expect_held(trial: Trial, jobs: list[Job]) -> None:
    for job in jobs:
        for name in job.leases:
            assert await trial.home.held(name), f"{name} is free while its job still runs"


@row("cancel a job")
async def cancelled_job_is_no_success(trial: Trial) -> None:
    jobs = await start_jobs(trial, trial.client)
    for job in jobs:
        await trial.client.do("stop", call=job.call.id)
    for job in jobs:
        assert await expect_failure(trial, trial.client, job) == "interrupted"
    await expect_terminated_reports(trial)


@row("cancel a job")
async def job_that_returns_after_a_loss_is_no_success(trial: Trial) -> None:
    jobs = await start_jobs(trial, trial.client, ttl_ms=9_000)
    for job in jobs:
        await trial.home.ask("revoke", name=job.leases[0], token=job.token, now=True)
    for job in jobs:
        await expect_failure(trial, trial.client, job)


@row("close")
async def close_releases_when_the_work_has_ended(trial: Trial) -> None:
    client = await trial.new_client(trial.home.endpoint)
    jobs = await start_jobs(trial, client)
    lead = client.ask("lead", linger_ms=LINGER_MS)
    token = await started(lead)
    await client.do("close")
    assert lead.events == term(token)
    for job in jobs:
        assert job.call.events == term(job.token)[1:], "the close did not wait for the job"
    for job in jobs:
        assert await expect_failure(trial, client, job) == "interrupted"
    await expect_terminated_reports(trial)
    success(await lead.response)
    await expect_release(trial, trial.name)


@row("close")
async def close_does_not_free_the_leases_of_slow_work(trial: Trial) -> None:
    client = await trial.new_client(trial.home.endpoint)
    jobs = await start_jobs(trial, client, linger_ms=LONG_TTL_MS)
    lead = client.ask("lead", linger_ms=LONG_TTL_MS)
    await started(lead)
    began = time.monotonic()
    # The close may report the leases that it leaves.
    await client.start("close").response
    assert time.monotonic() - began > 2.9, "the close did not wait for the work"
    await expect_held(trial, jobs)
    assert await trial.home.held(trial.name)
    for job in jobs:
        assert job.call.events == [{"cancelled": job.token}]


@row("close")
async def work_that_outlasts_a_close_keeps_its_grants(trial: Trial) -> None:
    ttl_ms = 12_000
    client = await trial.new_client(trial.home.endpoint)
    jobs = await start_jobs(trial, client, ttl_ms=ttl_ms, linger_ms=ttl_ms + 5_000)
    await client.do("close")
    for job in jobs:
        await expect_failure(trial, client, job)
        assert await trial.home.why_ended(job.leases[0], job.token) == "released"


@row("close", except_for=["rust", "python", "python-sync", "go", "node"])
async def closed_client_extends_its_leases_until_their_work_ends(trial: Trial) -> None:
    ttl_ms = 12_000
    client = await trial.new_client(trial.home.endpoint)
    [job] = await start_jobs(trial, client, ttl_ms=ttl_ms, linger_ms=ttl_ms + 4_000)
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
    jobs = await start_jobs(trial, client, **options)
    lead = client.ask("lead", **options)
    token = await started(lead)
    await relay.route(None)
    began = time.monotonic()
    await client.suspend(LONG_TTL_MS * 2 // 3)
    await until(lambda: {"cancelled": token} in lead.events, lead)
    await until(lambda: all(job.call.events for job in jobs))
    assert time.monotonic() - began < 90, "the work ran until the end of its belief"
    await relay.route(trial.home.address)
    await client.take("acquire", name=f"{trial.name}/reconnected")
    await expect_held(trial, jobs)
    assert (await trial.home.held(trial.name))["token"] == token


@row("stop margin")
async def cancellation_by_the_margin_is_final(trial: Trial) -> None:
    relay = trial.new_relay()
    await relay.route(trial.home.address)
    client = await trial.new_client(relay.address)
    # The cluster is back, and extends succeed again, before the work ends.
    options: Json = {"stop_margin_ms": LONG_TTL_MS // 3, "linger_ms": 4_000}
    jobs = await start_jobs(trial, client, **options)
    lead = client.ask("lead", **options)
    first = await started(lead)
    await relay.route(None)
    await client.suspend(LONG_TTL_MS * 2 // 3)
    await until(lambda: len(lead.events) > 1 and all(job.call.events for job in jobs), lead)
    await relay.route(trial.home.address)
    for job in jobs:
        await expect_failure(trial, client, job)
    assert int(await started(lead, 2)) > int(first)


@row("stop margin")
async def extends_postpone_the_margin(trial: Trial) -> None:
    options: Json = {"ttl_ms": 15_000, "stop_margin_ms": 3_000}
    jobs = await start_jobs(trial, trial.client, **options)
    lead = trial.client.ask("lead", **options)
    token = await started(lead)
    await trial.home.await_age(trial.name, 13_000)
    assert lead.events == [{"started": token}]
    assert not any(job.call.events for job in jobs)


@row("stop margin")
async def margin_is_at_most_half_of_the_ttl(trial: Trial) -> None:
    for fields in (*kinds_of(trial).values(), {"op": "lead", "fail": True}):
        response = await trial.client.ask(**fields, stop_margin_ms=LONG_TTL_MS // 2 + 1).response
        assert response.get("error") == "usage", (fields, response)
    await trial.client.take(**KINDS["key"], stop_margin_ms=LONG_TTL_MS // 2)
