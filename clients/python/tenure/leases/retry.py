"""Keeps a campaign or a schedule trying through outages, cooldowns and other passing errors."""

from collections.abc import Awaitable, Callable

from ..connections.channel import Channel
from ..connections.failover import pause
from ..outcome import USAGE, NestedHold, OtherCluster, Refused, TenureError
from ..runtime import timers
from .grant import refusal_of

#: The longest pause during a cooldown, in seconds. An operator can end a cooldown early.
COOLDOWN_POLL_SECONDS = 5.0
#: Refusals of a campaign that waiting cannot cure.
PERMANENT = USAGE | {"forbidden", "version"}


def is_permanent(error: TenureError) -> bool:
    """Whether this error ends `lead` and `schedule`."""
    is_refused = isinstance(error, Refused) and error.code in PERMANENT
    return is_refused or isinstance(error, OtherCluster | NestedHold)


async def retry[Result](channel: Channel, call: Callable[[], Awaitable[Result]]) -> Result | None:
    """Repeats a call through every error that waiting can cure. None once the session closes."""
    links, tries = channel.links, 0
    #: The endpoints that have refused the credential in a row.
    unauthenticated: set[str] = set()
    while not channel.is_closing:
        try:
            return await call()
        except TenureError as error:
            problem = refusal_of(error) or {"code": None}
            if problem["code"] == "unauthenticated":
                # One member's wrong clock can cause this, so ask the others.
                unauthenticated.add(links.leave_member("it has refused the credential"))
                if links.rejection() or unauthenticated.issuperset(links.endpoints):
                    raise
            elif is_permanent(error):
                raise
            else:
                unauthenticated.clear()
        tries += 1
        seconds = pause(tries, None)
        if problem["code"] == "cooldown" and (ms := problem.get("remaining_ms")):
            seconds = min(max(0.05, ms / 1_000), COOLDOWN_POLL_SECONDS)
        await timers.sleep(seconds)
    return None
