"""Follows the state of an election's lease, through outages of the cluster."""

import contextlib
from collections.abc import AsyncGenerator

from ..belief import Lost
from ..connections.channel import Channel
from ..connections.failover import pause
from ..leases.grant import Grant
from ..observe import Leader
from ..outcome import Refused, Unavailable
from ..results import End, Fields, Lease
from ..runtime import timers
from ..watch import Event, Watcher

#: Refusals of a watch that a new read cures.
OUTDATED = frozenset(("compacted", "index_ahead"))


def leader_of(lease: Lease) -> Leader | None:
    """Ignores an unconfirmed grant, whose holder may have died in the queue."""
    held = lease.held
    return Leader(held.holder, held.token, held.value) if held and held.confirmed else None


async def leaders(channel: Channel, lease: Fields) -> AsyncGenerator[Leader | None, None]:
    """The current leader, and then each different one."""
    last: Leader | None = None
    is_first = True
    revision = 0
    async with contextlib.aclosing(_changes(channel, lease)) as changes:
        async for change in changes:
            if isinstance(change, Event) and change.revision <= revision:
                continue
            state = change if isinstance(change, Lease) else await _read(channel, lease)
            revision = state.revision
            leader = leader_of(state)
            if is_first or leader != last:
                is_first = False
                last = leader
                yield leader


async def report_changes(grant: Grant) -> None:
    """Tells a grant of its revoke or end before its next extend would. Runs until it is cancelled."""
    lease, token = {"namespace": grant.key.namespace, "name": grant.key.name}, grant.belief.token
    async with contextlib.aclosing(_changes(grant.channel, lease)) as changes:
        async for change in changes:
            if isinstance(change, Lease):
                if (held := change.held) and held.token == token and held.ending is not None:
                    grant.doom(Lost(token, "revoked", held.ending))
                elif (end := change.last_end) and end.token == token:
                    grant.report(Lost(token, end.why, end.reason, end))
            elif change.detail.get("token") == token:
                if change.what == "ending":
                    grant.doom(Lost(token, "revoked", change.detail.get("reason")))
                elif change.what == "ended":
                    end = End(change.detail)
                    grant.report(Lost(token, end.why, end.reason, end))


# The state, and the events after it. After a gap in the events, it starts again with the state.
async def _changes(channel: Channel, lease: Fields) -> AsyncGenerator[Lease | Event, None]:
    while True:
        state = await _read(channel, lease)
        yield state
        try:
            async with Watcher(channel, lease | {"after": str(state.revision)}) as events:
                async for event in events:
                    yield event
        except Unavailable:
            channel.check_usable()
        except Refused as no:
            if no.code not in OUTDATED:
                raise
        await timers.sleep(pause(1, None))


async def _read(channel: Channel, lease: Fields) -> Lease:
    with channel.waiting():
        return Lease((await channel.call("get", lease, ends=None).run())[0])
