"""Reports the start and the outcome of a job, for `tenure jobs` and the dashboard.

A failed report never changes the result of a call. At worst, a schedule makes one more attempt.
"""

import logging
import time

from ..leases.grant import Grant
from ..outcome import TenureError
from ..results import Fields
from ..runtime.clock import MS
from .occurrence import Occurrence

_log = logging.getLogger("tenure")


def attempt_fields(occurrence: Occurrence) -> Fields:
    """The fields that all reports of an attempt share, if it starts now."""
    fields = {"name": occurrence.name, "occurrence": occurrence.key, **occurrence.schedule}
    return fields | {"started_at_ms": time.time_ns() // MS}


async def report(
    grant: Grant, occurrence: Occurrence, fields: Fields, reason: str | None = None
) -> None:
    """Sends a report under this grant of the job's lease or marker, within one request timeout."""
    try:
        await grant.channel.ask(
            "report_attempt",
            report=grant.key.body(grant.belief.token) | fields,
            reason=reason,
            max_time_ms=occurrence.max_time_ms,
            attempts=occurrence.attempts,
        )
    except TenureError as error:
        message = "a report of the job %r failed, so `tenure jobs` may lack this attempt: %s"
        _log.warning(message, fields["name"], error)
