"""Waits for the turn to run a job once a period. `period.py` has the rules."""

from .call import NEVER
from .claimer import Claimer
from .grant import refusal_of
from .guard import Guard
from .link import HELLO
from .outcome import BadCall, Done, Refused, TenureError
from .request import Request

#: The first cluster version in which a release can start a cooldown.
CLUSTER_VERSION = 3


async def once(claimer: Claimer, request: Request, timeout_at: int | None) -> Guard:
    """Returns the job's guard, or raises Done."""
    channel, period = claimer.channel, request.period
    assert period is not None
    # An old cluster must fail before the job runs, and not at the release after it.
    try:
        await channel.ask("hello", **HELLO, needs=CLUSTER_VERSION)
    except BadCall as no:
        message = (
            f"once needs cluster version {CLUSTER_VERSION}, and this server is older: "
            "upgrade all members, then run `tenure members upgrade`"
        )
        raise Refused({"code": "version", "message": message}) from no
    ends = NEVER if timeout_at is None else timeout_at
    while True:
        try:
            return await claimer.hold(
                request, min(ends, channel.after(period.run_counts_ms / 1_000))
            )
        except TenureError as error:
            # An acquire waits through every other kind of cooldown.
            problem = refusal_of(error)
            if problem is None or problem["code"] != "cooldown":
                raise
        remaining_ms = problem.get("remaining_ms", period.ms)
        retry_at = channel.after(max(0.01, remaining_ms / 1_000))
        if not period.is_almost_over(remaining_ms) or retry_at > ends:
            raise Done(problem)
        await channel.sleep_until(retry_at)
