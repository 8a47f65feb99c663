"""A close of the client while it runs the callback of a lock."""

import time

from ..client import LONG_TTL_MS, Request
from .interruptions import LINGER_MS
from .lead import term
from .occurrences import expect_release
from .trial import Caller, Trial, row, started


async def start_callbacks(trial: Trial, client: Caller, linger_ms: int) -> dict[str, Request]:
    """Starts a callback under a lock, and one under a slot. The keys are their leases."""
    pool = f"{trial.name}/pool"
    calls = {trial.name: client.ask("with_lock", linger_ms=linger_ms)}
    if trial.has("slot"):
        calls[f"{pool}/0"] = client.ask("with_lock", name=pool, slots=1, linger_ms=linger_ms)
    for call in calls.values():
        await started(call)
    return calls


# A close of `tenure.sync` first waits for the lock of another thread.
@row("close", except_for=["python-sync"])
async def close_cancels_a_callback_and_releases_after_it(trial: Trial) -> None:
    client = await trial.new_client(trial.home.endpoint)
    calls = await start_callbacks(trial, client, LINGER_MS)
    await client.do("close")
    for call in calls.values():
        assert call.events == term(await started(call)), "the close did not wait for the callback"
    await expect_release(trial, *calls)
    for lease, call in calls.items():
        assert await trial.home.why_ended(lease, await started(call)) == "released"


@row("close")
async def close_does_not_free_the_lease_of_a_slow_callback(trial: Trial) -> None:
    client = await trial.new_client(trial.home.endpoint)
    calls = await start_callbacks(trial, client, LONG_TTL_MS)
    began = time.monotonic()
    # The close may report the leases that it leaves.
    await client.start("close").response
    seconds = time.monotonic() - began
    for lease in calls:
        assert await trial.home.held(lease), f"{lease} is free while its callback still runs"
    assert seconds > 2.9, "the close did not wait for the callbacks"
