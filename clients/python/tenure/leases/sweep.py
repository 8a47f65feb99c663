"""Releases the grants that the unanswered calls of a closing session may have won.

The cleanup of `key.py` first waits until no attempt can take effect, which is too long for a close.
"""

import asyncio
import contextlib

from ..connections.channel import Channel
from ..outcome import Refused, TenureError
from ..results import Lease
from ..runtime import timers
from .key import Key, Keys

#: How long the sweep waits for a connection, in seconds.
CONNECT_SECONDS = 0.5
#: The pause before the second read of a free lease, in seconds.
REREAD_SECONDS = 0.1


async def sweep(channel: Channel, keys: Keys) -> None:
    """The session's calls must have ended."""
    # After a key has had its grant, the cluster refuses its older attempts.
    doubtful = {key for key in keys.cleanups.values() if key.loose and not key.stood_until}
    await asyncio.gather(*(_sweep_key(channel, key) for key in doubtful))


async def _sweep_key(channel: Channel, key: Key) -> None:
    with contextlib.suppress(TenureError):
        link = await channel.call("hello", {}, ends=channel.after(CONNECT_SECONDS)).link()
        await link.await_listeners()
        find = _find_grant if key.asked.get("slots") is None else _find_slots
        for name, token in (await find(channel, key)).items():
            with contextlib.suppress(Refused):  # Another instance has the same holder name.
                await channel.ask("release", **key.body(token) | {"name": name})


async def _find_grant(channel: Channel, key: Key) -> dict[str, int]:
    lease = {"namespace": key.namespace, "name": key.name}
    held = Lease(await channel.ask("get", **lease)).held
    if held is None and not key.has_late_grant:
        # A read can overtake a grant that still waits for its place in the log.
        await timers.sleep(REREAD_SECONDS)
        held = Lease(await channel.ask("get", **lease)).held
    return {key.name: held.token} if held and held.holder == key.holder else {}


async def _find_slots(channel: Channel, key: Key) -> dict[str, int]:
    pool = {"namespace": key.namespace, "prefix": f"{key.asked['name']}/", "holder": key.holder}
    leases = map(Lease, (await channel.ask("list", **pool, limit=1_000))["leases"])
    # A direct acquire wins a confirmed slot.
    return {
        one.name: one.held.token
        for one in leases
        if one.held and (key.has_lost_reply or not one.held.confirmed)
    }
