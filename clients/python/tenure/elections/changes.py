"""Follows the state of an election's lease, through outages of the cluster."""

import contextlib
from collections.abc import AsyncGenerator, Callable, Iterator

from ..belief import Lost
from ..connections.channel import Channel
from ..connections.failover import pause
from ..leases.grant import Grant
from ..leases.request import Request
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


async def leaders(channel: Channel, lease: Fields) -> AsyncGenerator[Leader | None]:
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
                _report(grant, change)


async def report_pool_changes(
    channel: Channel, pool: Request, grant_of: Callable[[int], Grant | None]
) -> None:
    """The same for all grants of a pool, with one watch. An extend finds what a gap has hidden."""
    while True:
        with _resuming(channel):
            async with Watcher(
                channel, {"namespace": pool.namespace, "prefix": f"{pool.name}/"}
            ) as events:
                async for event in events:
                    if grant := grant_of(event.detail.get("token", 0)):
                        _report(grant, event)
        await timers.sleep(pause(1, None))


def _report(grant: Grant, event: Event) -> None:
    token = grant.belief.token
    if event.what == "ending":
        grant.doom(Lost(token, "revoked", event.detail.get("reason")))
    elif event.what == "ended":
        end = End(event.detail)
        grant.report(Lost(token, end.why, end.reason, end))


# Suppresses the errors after which a new watch can start.
@contextlib.contextmanager
def _resuming(channel: Channel) -> Iterator[None]:
    try:
        yield
    except Unavailable:
        channel.check_usable()
    except Refused as no:
        if no.code not in OUTDATED:
            raise


# The state, and the events after it. After a gap in the events, it starts again with the state.
async def _changes(channel: Channel, lease: Fields) -> AsyncGenerator[Lease | Event]:
    while True:
        state = await _read(channel, lease)
        yield state
        with _resuming(channel):
            async with Watcher(channel, lease | {"after": str(state.revision)}) as events:
                async for event in events:
                    yield event
        await timers.sleep(pause(1, None))


async def _read(channel: Channel, lease: Fields) -> Lease:
    with channel.waiting():
        return Lease((await channel.call("get", lease, ends=None).run())[0])
