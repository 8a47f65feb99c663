"""Reports the start and the outcome of a job, for `tenure jobs` and the dashboard.

A failed report never changes the result of a call. At worst, a schedule makes one more attempt.
"""

import contextlib
import logging
import time

from ..configuration.mistakes import warn_once
from ..connections.call import DEADLINE_SECONDS
from ..connections.channel import Channel
from ..connections.version import PLANS_SINCE
from ..leases.grant import Grant, refusal_of
from ..outcome import TenureError
from ..results import Fields
from ..runtime.clock import MS
from .occurrence import Occurrence, Unit

#: The first cluster version that keeps reports.
REPORTS_SINCE = 6
#: How a cluster without reports refuses one.
UNSUPPORTED = frozenset(("version", "bad_request", "not_found"))
#: How long a call whose occurrence is done waits for the reports, in seconds.
READ_SECONDS = 1.0

_log = logging.getLogger("tenure")


def attempt_fields(occurrence: Occurrence) -> Fields:
    """The fields that all reports of an attempt share, if it starts now."""
    fields = {"name": occurrence.name, "occurrence": occurrence.key, **occurrence.schedule}
    return fields | {"started_at_ms": time.time_ns() // MS}


async def report(
    grant: Grant, occurrence: Occurrence, fields: Fields, reason: str | None = None
) -> None:
    """Sends a report under this grant of the job's lease or marker, within one request timeout."""
    channel = grant.channel
    body = grant.key.body(grant.belief.token) | fields
    ends = channel.after(DEADLINE_SECONDS)
    try:
        call = channel.call("report", body, ends=ends)
        link = await call.link()
        if channel.links.version.number >= PLANS_SINCE:
            attempt = {
                "report": body,
                "reason": reason,
                "max_time_ms": occurrence.max_time_ms,
                "attempts": occurrence.attempts,
                "once_each": occurrence.is_once_each,
            }
            await channel.call("report_attempt", attempt, ends=ends).run()
        elif link.welcome.get("cluster_version_max", 0) >= REPORTS_SINCE:
            await call.run()
    except TenureError as error:
        if (refusal_of(error) or {}).get("code") not in UNSUPPORTED:
            message = "a report of the job %r failed, so `tenure jobs` may lack this attempt: %s"
            _log.warning(message, fields["name"], error)


async def check_unit(channel: Channel, job: Fields, unit: Unit, key: str) -> None:
    """Warns if the reports show that another unit may have made the marker of `key`."""
    with contextlib.suppress(TenureError):
        call = channel.call("jobs", job, ends=channel.after(READ_SECONDS))
        if (await call.link()).welcome.get("cluster_version_max", 0) < REPORTS_SINCE:
            return
        response, _ = await call.run()
        attempts = [one for found in response["jobs"] for one in found["attempts"]]
        if any(unit.is_foreign(one.get("occurrence") or "", key) for one in attempts):
            warn_once(
                f"the job {job['name']!r} also runs with another unit than {unit.seconds} s. Where "
                "their keys coincide, one run is skipped: give each schedule its own name"
            )
