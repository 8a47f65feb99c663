"""Waits for the turn to run a job once a period. `period.py` has the rules."""

import contextlib

from .call import DEADLINE_SECONDS, NEVER
from .channel import Channel
from .claimer import Claimer
from .grant import refusal_of
from .guard import Guard
from .link import HELLO
from .outcome import BadCall, Done, Refused, TenureError
from .period import Period
from .request import Request

#: The first cluster version in which a release can start a cooldown.
CLUSTER_VERSION = 3


async def once(
    claimer: Claimer, request: Request, timeout_at: int | None, check_ends: int | None
) -> Guard:
    """Returns the job's guard, or raises Done. `check_ends` is the deadline of the first request."""
    channel, period = claimer.channel, request.period
    assert period is not None
    # An old cluster must fail before the job runs, and not at the release after it.
    try:
        await channel.call("hello", dict(HELLO, needs=CLUSTER_VERSION), ends=check_ends).run()
    except BadCall as no:
        message = (
            f"once needs cluster version {CLUSTER_VERSION}, and this server is older: "
            "upgrade all members, then run `tenure members upgrade`"
        )
        raise Refused({"code": "version", "message": message}) from no
    ends = NEVER if timeout_at is None else timeout_at
    while True:
        wait_end = min(ends, channel.after(period.run_counts_ms / 1_000))
        try:
            guard = await claimer.hold(request, wait_end)
            break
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
    try:
        await guard.run(_check_limit(channel, guard, period, wait_end))
    except BaseException:
        with contextlib.suppress(TenureError):  # The session continues to release the lease.
            await guard.release()
        raise
    # The period counts from the start of the job.
    guard._grant.began = channel.clock.now()
    return guard


# A job whose release is refused would run again on the next machine.
async def _check_limit(channel: Channel, guard: Guard, period: Period, wait_end: int) -> None:
    # An overloaded member rejects reads first, so try for as long as the caller would wait.
    ends = max(wait_end, channel.after(DEADLINE_SECONDS))
    body = {"namespace": guard.namespace, "name": guard.name}
    lease, _ = await channel.call("get", body, ends=ends).run()
    limit_ms = lease.get("release_cooldown_ms_max")
    if limit_ms is not None and period.ms > limit_ms:
        message = (
            f"per is {period.ms / 1_000:.12g} s, but namespace {guard.namespace!r} limits the "
            f"cooldown of a release to {limit_ms / 1_000:.12g} s. The job has not started; shorten "
            "the period, or raise the limit with `tenure namespace set --release-cooldown-max`"
        )
        raise BadCall({"code": "bad_ttl", "message": message, "field": "per"})
