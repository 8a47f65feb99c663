"""A server that is down at the end of a job, for longer than the ttl."""

import asyncio

from ..client import success
from .trial import Trial, refusal, row

TTL_MS = 9_000


@row("once for a key")
async def job_does_not_run_again_after_a_restart(trial: Trial) -> None:
    server = await trial.new_server()
    relay = trial.new_relay()
    client = await trial.new_client(relay.address, DRIVER_OPEN="1")
    await relay.route(server.address)
    job = await client.take("occurrence", ttl_ms=TTL_MS, key="k")
    await relay.route(None)
    end = client.start("release", guard=job.id)
    await asyncio.to_thread(server.member.stop)
    await asyncio.sleep(TTL_MS / 1_000 + 1)
    await asyncio.to_thread(server.member.restart)
    await relay.route(server.address)
    success(await end.response)
    assert refusal(await client.ask("occurrence", key="k").response) == "cooldown"
