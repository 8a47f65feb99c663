"""Reports the start and the outcome of a job, for `tenure jobs` and the dashboard.

Reports are only for display, so their failure never changes the result of a call.
"""

import logging

from .grant import Grant, refusal_of
from .outcome import TenureError
from .results import Fields

#: The first cluster version that keeps reports.
REPORTS_SINCE = 6
#: How a cluster without reports refuses one.
UNSUPPORTED = frozenset(("version", "bad_request", "not_found"))

_log = logging.getLogger("tenure")


async def report(grant: Grant, fields: Fields) -> None:
    """Sends a report about this grant of the job's lease, within one request timeout."""
    try:
        call = grant.channel.call("report", grant.key.body(grant.belief.token) | fields)
        if (await call.link()).welcome.get("cluster_version_max", 0) >= REPORTS_SINCE:
            await call.run()
    except TenureError as error:
        if (refusal_of(error) or {}).get("code") not in UNSUPPORTED:
            message = "a report of the job %r failed, which affects only `tenure jobs`: %s"
            _log.warning(message, grant.key.name, error)
