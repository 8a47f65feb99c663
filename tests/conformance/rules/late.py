"""Rule 11: answers that report a grant after their call has ended."""
# promise:linearizability

import asyncio
import contextlib

from rig import eventually

from ..client import success
from ..fake.cluster import Call, Disconnect, fail, stall
from ..fake.table import Json
from .rig import Rig, rule, sleep_after

#: Later than the search for a lost grant, and than the 10 s for which a replaced link stays open.
LONG_DELAY_MS = 13_000


class DelayedClaim:
    """The first claim stalls on its link until `deliver`. It then takes effect, even if the client
    has closed the connection. Later claims are answered."""

    def __init__(self, rig: Rig, *, loses_answer: bool = False) -> None:
        self._rig, self._loses_answer = rig, loses_answer
        self._reply = asyncio.Future[Json]()
        rig.cluster.on("claim", self.handle, rig.cluster.answer)

    async def deliver(self, after_ms: int = 0) -> Json:
        claim = await self._rig.call("claim")
        await sleep_after(claim, after_ms)
        reply = success(await self._rig.cluster.answer(claim))
        self._reply.set_result(reply)
        return reply

    async def handle(self, _: Call) -> Json:
        reply = await asyncio.shield(self._reply)
        if self._loses_answer:
            raise Disconnect
        return reply


async def all_released(rig: Rig) -> None:
    await eventually(lambda: not rig.cluster.table.grants)
    assert all("instance" in call.body for call in rig.cluster.calls("release"))


@rule(11, members=2)
async def late_grant_of_a_repeated_claim_is_released(rig: Rig) -> None:
    delayed = DelayedClaim(rig)
    await rig.client.release(await rig.client.take())
    await delayed.deliver(LONG_DELAY_MS)
    await all_released(rig)


@rule(11)
async def late_grant_of_a_failed_claim_is_released(rig: Rig) -> None:
    delayed = DelayedClaim(rig)
    rig.cluster.on("claim", delayed.handle, stall)
    assert (await rig.client.ask()).get("error") == "unknown"
    await delayed.deliver(LONG_DELAY_MS)
    await all_released(rig)


@rule(11, members=2, needs="all")
async def late_grants_of_several_leases_are_released(rig: Rig) -> None:
    delayed = DelayedClaim(rig)
    guard = success(await rig.client.ask("all", names=["a", "b"]))["id"]
    success(await rig.client.send("release", guard=guard))
    await delayed.deliver(LONG_DELAY_MS)
    await all_released(rig)


@rule(11, members=2)
async def late_claim_without_an_answer_is_looked_for(rig: Rig) -> None:
    delayed = DelayedClaim(rig, loses_answer=True)
    await rig.client.release(await rig.client.take())
    await delayed.deliver(8_000)
    await all_released(rig)


@rule(11)
async def late_grant_of_an_acquire_is_released(rig: Rig) -> None:
    async def granted_before_the_cancel(call: Call) -> Json:
        with contextlib.suppress(asyncio.CancelledError):
            await stall(call)
        return await rig.cluster.answer(call)

    async def only_over_http(call: Call) -> Json:
        # A closed request gets no answer, so only a read can find its grant.
        return await (rig.cluster.answer if call.is_http else fail("no_leader"))(call)

    rig.cluster.on("acquire", granted_before_the_cancel)
    rig.cluster.on("get", only_over_http)
    assert "error" in await rig.client.ask("acquire", timeout_ms=2_000)
    await rig.call("release")
    await all_released(rig)


@rule(11, members=2)
async def late_answer_does_not_release_the_held_grant(rig: Rig) -> None:
    delayed = DelayedClaim(rig)
    guard = await rig.client.take()
    assert (await delayed.deliver())["granted"]["token"] == guard.token
    await asyncio.sleep(2)
    assert not rig.cluster.calls("release"), "the client released the grant that it holds"
    assert await rig.client.is_held(guard)


@rule(11, members=2)
async def late_answer_does_not_release_the_grant_of_a_call_in_flight(rig: Rig) -> None:
    async def crosses_the_late_answer(call: Call) -> Json:
        await delayed.deliver()
        # With the instance of the first claim, this returns the grant that the first has just won.
        early = rig.cluster.table.apply(call.verb, call.body)
        await asyncio.sleep(1)
        return early if "granted" in early else await rig.cluster.answer(call)

    delayed = DelayedClaim(rig)
    await rig.client.release(await rig.client.take())
    rig.cluster.on("acquire", crosses_the_late_answer, rig.cluster.answer)
    guard = await rig.client.take("acquire")
    await asyncio.sleep(1)
    # A search for a lost grant may try this token with its own instance. The cluster refuses that.
    instance = rig.cluster.calls("acquire")[-1].body["instance"]
    releases = [call.body for call in rig.cluster.calls("release")]
    released = [body["token"] for body in releases if body.get("instance", instance) == instance]
    assert guard.token not in released, "the program got a grant that the client has released"


@rule(11, needs="close")
async def close_releases_the_grant_of_a_call_in_flight(rig: Rig) -> None:
    async def close_during(op: str) -> None:
        closing = asyncio.Event()

        async def answer_during_the_close(call: Call) -> Json:
            reply = await rig.cluster.answer(call)
            with contextlib.suppress(asyncio.CancelledError):
                await closing.wait()
                await asyncio.sleep(0.3)
            return reply

        client = await rig.new_client()
        rig.cluster.on(op, answer_during_the_close)
        response = client.ask(op)
        await rig.call(op)
        closed = client.send("close")
        await client.send("ping")
        closing.set()
        success(await closed)
        assert not rig.cluster.table.grants, f"the {op} has left its grant behind"
        assert "error" in await response

    await close_during("acquire")
    await close_during("claim")
