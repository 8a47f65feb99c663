"""Takes several leases or none.

One claim takes all of them if they are free. Otherwise the caller waits for one after the other,
in the order of their UTF-8 bytes. All clients use that order, so they cannot deadlock.
"""

import contextlib

from ..belief import Belief
from ..configuration.arguments import random_instance
from ..connections.call import DEADLINE_SECONDS
from ..guard import Guard, Guards
from ..outcome import Refused, TenureError, Unavailable, Unknown
from ..runtime.cancel import CancelScope
from .claimer import WAIT_SLACK, Claimer
from .key import Key
from .request import Request

#: Refusals of a claim after which waiting can help.
BUSY = frozenset(("held", "queued", "cooldown", "ending"))


async def claim_all(claimer: Claimer, requests: list[Request], ends: int) -> Guards:
    """Takes all leases in one step if they are free. The requests differ only in their names."""
    first, clock = requests[0], claimer.channel.clock
    if len(requests) == 1:
        return Guards([await claimer.claim(first, ends)])
    # With the session's instance, the claim could return the grant of another guard.
    instance = random_instance()
    keys = [Key(first.namespace, one.name, instance, first.holder, busy=True) for one in requests]
    body = first.body() | {"name": None, "names": [key.name for key in keys]}
    try:
        response, sent_at = await claimer.send(keys, "claim", body, ends)
    except BaseException:
        for key in keys:
            claimer.keys.leave(key, None)
        raise
    beliefs = [Belief(sent_at, clock.now(), grant) for grant in response["grants"]]
    pairs = list(zip(keys, beliefs, strict=True))
    # One step issues consecutive tokens. A gap means that a retry has taken a lease again whose
    # first grant had ended.
    tokens = [belief.token - index for index, belief in enumerate(beliefs)]
    is_mixed = keys[0].loose > 0 and len(set(tokens)) > 1
    if not is_mixed and all(belief.is_held(clock.now()) for belief in beliefs):
        return Guards([claimer.adopt(key, belief, first.owned) for key, belief in pairs])
    for key, belief in pairs:
        claimer.keys.leave(key, key.body(belief.token))
    if is_mixed:
        raise Unknown(1, None)
    raise Unavailable("the grants arrived after their ttl, and were released; try again")


async def hold_all(claimer: Claimer, requests: list[Request], timeout_at: int | None) -> Guards:
    """Waits until the session holds all leases at one instant."""
    channel = claimer.channel
    for request in requests:
        claimer.reject_nested(request)
    within = DEADLINE_SECONDS
    if timeout_at is not None:
        within = min(within, channel.until(timeout_at) + WAIT_SLACK)
    try:
        return await claim_all(claimer, requests, channel.after(within))
    except Refused as no:
        if no.code not in BUSY:
            raise
    except Unavailable, Unknown:
        if timeout_at is not None and not channel.until(timeout_at):
            raise
    while (guards := await _hold_in_order(claimer, requests, timeout_at)) is None:
        pass
    return guards


# None if a lease was lost or revoked while the caller waited for another.
async def _hold_in_order(
    claimer: Claimer, requests: list[Request], timeout_at: int | None
) -> Guards | None:
    held: list[Guard] = []
    is_complete = False
    try:
        with CancelScope() as scope:
            for request in requests:
                held.append(await claimer.hold(request, timeout_at))
                held[-1]._grant.listeners.append(scope.cancel)
            is_complete = all(guard.is_held() and not guard.ending for guard in held)
    finally:
        if held and not is_complete:
            with contextlib.suppress(TenureError):  # The session continues to release them.
                await Guards(held).release()
    return Guards(held) if is_complete else None
