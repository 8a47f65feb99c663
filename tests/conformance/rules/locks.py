"""Rules 20 to 22: jobs that run once a period, pools, and several leases."""

import asyncio
import time

from fake.cluster import Call, Disconnect, Handler, disconnect, fail
from fake.table import Json
from rig import Rig, rule, sleep_after, until

from client import success

PERIOD_MS = 1_000_000


def job_is_done(remaining_ms: int) -> Handler:
    """Answers that another holder finished the job, long before the client's call."""
    end = {"token": "7", "holder": "b", "why": "released", "ago_ms": 600_000, "remained_ms": 1}
    return fail("cooldown", remaining_ms=remaining_ms, end=end, revision="1")


@rule(20, needs="once")
async def cooldown_counts_from_the_start_of_the_job(rig: Rig) -> None:
    asked_at = time.monotonic()
    guard = await rig.client.take("once", period_ms=PERIOD_MS)
    await asyncio.sleep(2)
    await rig.client.release(guard)
    release = await rig.call("release")
    subtracted = (0.9 * PERIOD_MS - release.body["cooldown_ms"]) / 1000
    assert 1.5 < subtracted < 1.1 * (release.arrived_at - asked_at)


@rule(20, needs="once")
async def repeated_release_keeps_the_cooldown(rig: Rig) -> None:
    guard = await rig.client.take("once", period_ms=PERIOD_MS)
    rig.cluster.on("release", disconnect)
    rig.client.send("release", guard=guard.id)
    # The outage outlasts the usual deadline of a call.
    await sleep_after(await rig.call("release"), 5_500)
    rig.cluster.on("release", rig.cluster.answer)
    await until(lambda: not rig.cluster.table.grants)
    assert rig.cluster.calls("release")[-1].body.get("cooldown_ms"), "the job will run again"


@rule(20, needs="once")
async def old_cluster_is_detected_before_the_job(rig: Rig) -> None:
    rig.cluster.version = 2
    assert "error" in await rig.client.ask("once", period_ms=PERIOD_MS), "the job started"
    await rig.client.take(name="plain")


@rule(20, needs="once")
async def only_a_short_cooldown_is_awaited(rig: Rig) -> None:
    rig.cluster.on("acquire", job_is_done(PERIOD_MS // 10 + 1_000))
    assert (await rig.client.ask("once", period_ms=PERIOD_MS)).get("code") == "cooldown"
    rig.cluster.on("acquire", job_is_done(500), rig.cluster.answer)
    await rig.client.take("once", period_ms=PERIOD_MS)


@rule(20, needs="once")
async def period_above_the_limit_starts_no_job(rig: Rig) -> None:
    for limit_ms in (PERIOD_MS - 1, 0):
        rig.cluster.table.cooldown_ms_max = limit_ms
        response = await rig.client.ask("once", period_ms=PERIOD_MS)
        assert (response.get("error"), response.get("code")) == ("refused", "bad_ttl"), response
        await until(lambda: not rig.cluster.table.grants)
    assert not any(call.body.get("cooldown_ms") for call in rig.cluster.calls("release"))
    rig.cluster.table.cooldown_ms_max = PERIOD_MS
    await rig.client.release(await rig.client.take("once", period_ms=PERIOD_MS))


@rule(20, needs="once")
async def job_starts_although_reads_are_rejected_for_a_while(rig: Rig) -> None:
    rig.cluster.on("get", fail("overloaded", retry_after_ms=500))
    response = rig.client.ask("once", period_ms=PERIOD_MS)
    # The overload outlasts the usual deadline of a call.
    await sleep_after(await rig.call("get"), 5_500)
    rig.cluster.on("get", rig.cluster.answer)
    success(await response)


@rule(20, needs="once")
async def refused_cooldown_is_reported_and_frees_the_lease(rig: Rig) -> None:
    for lost_attempts in ([], [disconnect]):
        rig.cluster.table.cooldown_ms_max = None
        guard = await rig.client.take("once", period_ms=PERIOD_MS)
        rig.cluster.table.cooldown_ms_max = 1_000
        rig.cluster.on("release", *lost_attempts, rig.cluster.answer)
        assert "error" in await rig.client.send("release", guard=guard.id), "no error is reported"
        await until(lambda: not rig.cluster.table.grants)


@rule(21, needs="slot")
async def each_caller_gets_its_own_slot(rig: Rig) -> None:
    responses = [success(await rig.client.ask("slot", slots=3)) for _ in range(2)]
    assert [response["slot"] for response in responses] == [0, 1]
    confirmed = {call.body["name"] for call in rig.cluster.calls("extend")}
    assert confirmed == {"job/0", "job/1"}
    success(await rig.client.send("release", guard=responses[0]["id"]))
    assert list(rig.cluster.table.grants) == ["job/1"]


@rule(22, needs="all")
async def leases_are_acquired_in_byte_order(rig: Rig) -> None:
    # Without composition, the first two names swap places. In UTF-16, the last two do.
    names = ["z", "u\u0308", "\uff21", "\U0001f512"]
    rig.cluster.table.occupy(names[-1])
    response = rig.client.ask("all", names=names[::-1])
    await until(lambda: names[-1] in [call.body["name"] for call in rig.cluster.calls("acquire")])
    rig.cluster.table.end(names[-1], "released")
    success(await response)
    assert list(rig.cluster.table.grants) == ["z", "\u00fc", *names[2:]]


@rule(22, needs="all")
async def lease_that_is_lost_while_waiting_is_acquired_again(rig: Rig) -> None:
    table = rig.cluster.table
    rig.cluster.grant_fields = {"extend_after_ms": 200}
    table.occupy("b")
    response = rig.client.ask("all", names=["a", "b"])
    await rig.call("acquire", 2)
    table.end("a", "expired")
    await sleep_after(await rig.call("extend", len(rig.cluster.calls("extend")) + 1), 3_000)
    table.end("b", "released")
    tokens = success(await response)["tokens"]
    assert tokens == {name: grant.token for name, grant in table.grants.items()}


@rule(22, needs="all")
async def timeout_releases_every_lease(rig: Rig) -> None:
    rig.cluster.table.occupy("b")
    assert "error" in await rig.client.ask("all", names=["a", "b"], timeout_ms=2_000)
    await until(lambda: "a" not in rig.cluster.table.grants)


async def expect_no_mixed_grants(rig: Rig, retry: Handler) -> None:
    """The answer to a claim of two leases is lost, and one of its grants ends before the retry."""
    table, first_tokens = rig.cluster.table, set[str]()

    async def half_ended(call: Call) -> Json:
        first_tokens.update(grant["token"] for grant in (await rig.cluster.answer(call))["grants"])
        table.end("a", "revoked")
        raise Disconnect

    rig.cluster.on("claim", half_ended, retry)
    tokens = success(await rig.client.ask("all", names=["a", "b"]))["tokens"]
    assert first_tokens and not first_tokens & set(tokens.values()), "one token is old, one new"
    assert tokens == {name: grant.token for name, grant in table.grants.items()}


@rule(22, needs="all")
async def claim_that_is_late_mixes_no_grants(rig: Rig) -> None:
    async def late_unless_new(call: Call) -> Json:
        is_new = call.follows(rig.cluster.calls("claim")[0])
        return await (rig.cluster.answer if is_new else fail("late"))(call)

    await expect_no_mixed_grants(rig, late_unless_new)


@rule(22, needs="all")
async def claim_whose_end_is_forgotten_mixes_no_grants(rig: Rig) -> None:
    await expect_no_mixed_grants(rig, rig.cluster.answer)
