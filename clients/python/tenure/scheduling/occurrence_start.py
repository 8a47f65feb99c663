"""Waits for the turn to run a named occurrence. `occurrence.py` defines the terms.

    acquire the marker ──▶ acquire the job's lease ──▶ report the start ──▶ guard
      ▲       │ done              │ either is lost
      │       ▼                   │
      │      Done                 │
      └──────release the other────┘

The job's lease keeps different occurrences from overlapping. With `at_most_once`, the marker gets
its cooldown before the caller gets the guard. A schedule asks `may_start` before the report.
"""

import asyncio
import contextlib
import sys
from dataclasses import replace

from ..connections.call import DEADLINE_SECONDS, NEVER
from ..connections.channel import Channel
from ..guard import Guard, Guards
from ..leases.claimer import Claimer
from ..leases.grant import Grant, refusal_of
from ..leases.request import Request
from ..outcome import BadCall, Done, Refused, TenureError, Unavailable, Unknown, explained
from ..results import Fields, Lease
from ..runtime import timers
from ..runtime.cancel import CancelScope
from .occurrence import Occurrence
from .occurrence_guard import OccurrenceGuard
from .report import attempt_fields, report

#: The pause before the next acquire, after a cooldown that no release has started, in seconds.
COOLDOWN_POLL_SECONDS = 0.5


class Skipped(Exception):
    """A scheduled occurrence runs elsewhere, or may not start now. No lease is held."""


async def once_for(
    claimer: Claimer, request: Request, occurrence: Occurrence, timeout_at: int | None
) -> OccurrenceGuard:
    """Returns the job's guard, or raises Done. With a schedule, it can also raise Skipped."""
    claimer.reject_nested(request)
    ends = NEVER if timeout_at is None else timeout_at
    while (guard := await _try_to_start(claimer, request, occurrence, ends)) is None:
        if not claimer.channel.until(ends):
            raise Unavailable(
                f"the job {request.name!r} lost a lease while it waited, and its timeout has "
                f"passed. The job has not started. {occurrence.how_to_repeat(is_marked=False)}"
            )
    return guard


# None if a lease was lost or revoked before the job could start.
async def _try_to_start(
    claimer: Claimer, request: Request, occurrence: Occurrence, ends: int
) -> OccurrenceGuard | None:
    marker = await _hold_marker(claimer, request, occurrence, ends)
    held = [marker]
    guard, is_ready = None, False
    try:
        with CancelScope() as scope:
            marker._grant.listeners.append(scope.cancel)
            await _check_limit(claimer.channel, request, occurrence.remember_ms, ends)
            lease = await _hold(claimer, request, ends)
            if not isinstance(lease, Guard):
                raise _in_cooldown(request.name, lease)
            held.append(lease)
            lease._grant.listeners.append(scope.cancel)
            if occurrence.may_start and not await occurrence.may_start(occurrence.key):
                raise Skipped
            guard = OccurrenceGuard(lease._grant, marker._grant, occurrence)
            claimer.substitute(guard)
            await guard._report_start()
        if guard is None or guard._ending():
            return None
        if occurrence.at_most_once and not await _mark_early(guard, occurrence):
            return None
        is_ready = True
        return guard
    except TenureError as error:
        if _is_timed_out(error):
            end = {"outcome": "wait_timed_out", "ran_ms": 0}
            await report(marker._grant, occurrence, attempt_fields(occurrence) | end)
        raise
    finally:
        if not is_ready:
            with contextlib.suppress(TenureError):  # The session continues to release them.
                await (guard._abort_start(sys.exception()) if guard else Guards(held).release())


async def _hold_marker(
    claimer: Claimer, request: Request, occurrence: Occurrence, ends: int
) -> Guard:
    try:
        marker = await _hold(claimer, replace(request, name=occurrence.marker, value=None), ends)
    except TenureError as error:
        if occurrence.schedule and _is_timed_out(error):
            raise Skipped from error
        raise
    if not isinstance(marker, Guard):
        done = Done(marker)
        done.occurrence = occurrence.key
        raise done
    return marker


async def _check_limit(channel: Channel, request: Request, remember_ms: int, wait_end: int) -> None:
    """Raises BadCall if the namespace forbids the marker's cooldown. A job whose release is refused
    would run again on the next machine."""
    # An overloaded member rejects reads first, so try for as long as the caller would wait.
    ends = max(wait_end, channel.after(DEADLINE_SECONDS))
    body = {"namespace": request.namespace, "name": request.name}
    lease, _ = await channel.call("get", body, ends=ends).run()
    limit_ms = lease.get("release_cooldown_ms_max")
    if limit_ms is not None and remember_ms > limit_ms:
        message = (
            f"remember is {remember_ms / 1_000:.12g} s, but namespace {request.namespace!r} "
            f"limits the cooldown of a release to {limit_ms / 1_000:.12g} s. The job has not "
            "started; pass a shorter `remember`, or raise the limit with "
            "`tenure namespace set --release-cooldown-max`"
        )
        raise BadCall({"code": "bad_ttl", "message": message, "field": "remember"})


def _is_timed_out(error: TenureError) -> bool:
    return (refusal_of(error) or {}).get("code") == "still_held"


# Returns the guard, or the refusal if a release has put the lease into a cooldown.
async def _hold(claimer: Claimer, request: Request, ends: int) -> Guard | Fields:
    channel = claimer.channel
    while True:
        try:
            # Each lease gets one try, even after the timeout.
            timeout_at = None if ends == NEVER else max(ends, channel.clock.now())
            return await claimer.hold(request, timeout_at)
        except TenureError as error:
            problem = refusal_of(error)
            if problem is None or problem["code"] != "cooldown":
                raise
            if problem.get("end", {}).get("why") == "released":
                return problem
            if not channel.until(ends):
                raise
        await timers.sleep(min(COOLDOWN_POLL_SECONDS, channel.until(ends)))


def _in_cooldown(name: str, problem: Fields) -> Refused:
    message = (
        f"the job's own lease {name!r} is in a cooldown for another "
        f"{problem.get('remaining_ms', 0) / 1_000:.12g} s. The job has not started, and the "
        "occurrence is not done; revoke that lease with `now` to end its cooldown"
    )
    return Refused(problem | {"message": message})


# False if the marker was lost before its release was sent.
async def _mark_early(guard: OccurrenceGuard, occurrence: Occurrence) -> bool:
    channel = guard._channel
    if (release := guard._mark_early()) is None:
        return False
    try:
        # The caller's timeout no longer applies: if this call gives up, the job never runs.
        ends = channel.after(occurrence.remember_ms / 1_000)
        await guard.run(_confirm_cooldown, channel, guard._marker, release, ends)
    except TenureError as error:
        explained(
            error,
            f"the job {occurrence.name!r} has not started, but its occurrence {occurrence.key!r} "
            f"may count as done. {occurrence.how_to_repeat(is_marked=True)}",
        )
        raise
    return True


async def _confirm_cooldown(
    channel: Channel, marker: Grant, release: asyncio.Task[TenureError | None], ends: int
) -> None:
    await timers.wait([release], channel.until(ends))
    if failure := release.result() if release.done() else Unknown(1, None):
        raise failure
    # The response proves no cooldown: a retry also succeeds after an operator's plain release, and
    # a revoke may have named an heir.
    body = {"namespace": marker.key.namespace, "name": marker.key.name}
    lease = Lease((await channel.call("get", body, ends=ends).run())[0])
    is_ours = lease.last_end is None or lease.last_end.token == marker.belief.token
    if lease.cooldown is None or not is_ours:
        error = Unknown(0, None)
        error.args = (f"{marker.key.name!r} was released, but does not have this call's cooldown",)
        raise error
