"""Waits for the turn to run a job once a period. `period.py` has the rules."""

import contextlib

from ..connections.call import NEVER
from ..leases.claimer import Claimer
from ..leases.grant import refusal_of
from ..leases.request import Request
from ..outcome import Done, TenureError
from ..runtime.clock import MS
from .checks import check_limit
from .job_guard import JobGuard, PeriodGuard
from .period import Period


async def once(
    claimer: Claimer, request: Request, period: Period, began: int, timeout_at: int | None
) -> JobGuard:
    """Returns the job's guard, or raises Done. `began` is the start of the program's call."""
    channel = claimer.channel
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
