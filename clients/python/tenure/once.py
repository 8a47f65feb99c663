"""Waits for the turn to run a job once a period. `period.py` has the rules.

Named occurrences share its two checks of the cluster.
"""

import contextlib

from .call import DEADLINE_SECONDS, NEVER
from .channel import Channel
from .claimer import Claimer
from .clock import MS
from .grant import refusal_of
from .job_guard import JobGuard, PeriodGuard
from .link import HELLO
from .outcome import BadCall, Done, Refused, TenureError
from .request import Request

#: The first cluster version in which a release can start a cooldown.
CLUSTER_VERSION = 3


async def once(claimer: Claimer, request: Request, began: int, timeout_at: int | None) -> JobGuard:
    """Returns the job's guard, or raises Done. `began` is the start of the program's call."""
    channel, period = claimer.channel, request.period
    assert period is not None
    ends = NEVER if timeout_at is None else timeout_at
    waits_from = began
    while True:
        wait_end = max(min(ends, waits_from + period.run_counts_ms * MS), channel.clock.now())
        try:
            guard = await claimer.hold(request, wait_end)
            break
        except TenureError as error:
            # An acquire waits through every other kind of cooldown.
            problem = refusal_of(error)
            if problem is None or problem["code"] != "cooldown":
                raise
        ago_ms = problem.get("end", {}).get("ago_ms")
        if ago_ms is not None and ago_ms * MS <= channel.clock.now() - began:
            raise Done(problem)  # The run succeeded while this call waited.
        remaining_ms = problem.get("remaining_ms", period.ms)
        waits_from = channel.after(max(0.01, remaining_ms / 1_000))
        if not period.is_almost_over(remaining_ms) or waits_from > ends:
            raise Done(problem)
        await channel.sleep_until(waits_from)
    try:
        await guard.run(check_limit(channel, request, "per", period.ms, wait_end))
    except BaseException:
        with contextlib.suppress(TenureError):  # The session continues to release the lease.
            await guard.release()
        raise
    job = PeriodGuard(guard._grant, period)
    claimer.substitute(job)
    return job


async def check_version(
    channel: Channel,
    ends: int | None,
    needs: int = CLUSTER_VERSION,
    feature: str = "a job that runs once",
) -> None:
    """An old cluster must fail before the job runs, and not at the release after it."""
    if channel.links.is_connected and channel.links.version.number >= needs:
        return
    try:
        welcome, _ = await channel.call("hello", dict(HELLO, needs=needs), ends=ends).run()
    except BadCall as no:
        message = (
            f"{feature} needs cluster version {needs}, and this server is "
            "older: upgrade all members, then run `tenure members upgrade`"
        )
        raise Refused({"code": "version", "message": message}) from no
    channel.links.version.learn(welcome)


async def check_limit(
    channel: Channel, request: Request, argument: str, cooldown_ms: int, wait_end: int
) -> None:
    """Raises BadCall if the namespace forbids the cooldown that `argument` asks for. A job whose
    release is refused would run again on the next machine."""
    # An overloaded member rejects reads first, so try for as long as the caller would wait.
    ends = max(wait_end, channel.after(DEADLINE_SECONDS))
    body = {"namespace": request.namespace, "name": request.name}
    lease, _ = await channel.call("get", body, ends=ends).run()
    limit_ms = lease.get("release_cooldown_ms_max")
    if limit_ms is not None and cooldown_ms > limit_ms:
        message = (
            f"{argument} is {cooldown_ms / 1_000:.12g} s, but namespace {request.namespace!r} "
            f"limits the cooldown of a release to {limit_ms / 1_000:.12g} s. The job has not "
            f"started; pass a shorter `{argument}`, or raise the limit with "
            "`tenure namespace set --release-cooldown-max`"
        )
        raise BadCall({"code": "bad_ttl", "message": message, "field": argument})
