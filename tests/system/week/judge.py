"""The rules of the week. Each yields a line for every violation in a history."""

import itertools
import math
import re
import signal
import time
from collections.abc import Callable, Iterator

from .history import ACCOUNT, JOB, LEADER, REPLICAS, SHARDS, TTL_SECONDS, History, Kind, Section

Rule = Callable[[History], Iterator[str]]

#: How far a statement may lie from the client's step before or after it, on a busy machine.
LAG_SECONDS = 4
#: A standby leads this soon after the lease's end, even if its member is silent.
TAKEOVER_SECONDS = TTL_SECONDS + 4
#: The error of a job's first run: see audit.sql.
JOB_ERROR = "the figures are not ready"
#: What the drivers say during a stop or a start of PostgreSQL.
DATABASE_DOWN = (
    r"connection ?refused|ECONNREFUSED|shutting down|terminating connection"
    r"|connection reset|ECONNRESET|closed the connection|connection terminated|bad connection"
    r"|starting up|broken ?pipe|EPIPE|\bEOF\b|kind: Closed"
)
NOT_EXTENDED = r"\bextend|\bexpired"
#: A line of a log, with Python's traceback if one follows.
MESSAGE = re.compile(r".*\n(?:Traceback .*\n(?: .*\n)*.*\n)?")
PSQL_ERROR = re.compile(r"^(?:psql|ERROR|FATAL): .*", re.MULTILINE)


def sections_do_not_overlap(history: History) -> Iterator[str]:
    for earlier, later in _successions(history.sections):
        if later.start < earlier.end:
            yield f"{later} began during {earlier}"


def tokens_rise(history: History) -> Iterator[str]:
    for earlier, later in _successions(history.sections):
        may_be_one_term = later.lease in (LEADER, *SHARDS) and later.replica == earlier.replica
        if later.token < earlier.token or (later.token == earlier.token and not may_be_one_term):
            yield f"{later} follows {earlier}"


def leader_keeps_its_lease(history: History) -> Iterator[str]:
    for earlier, later in itertools.pairwise(history.under(LEADER)):
        is_excused = history.was_disrupted(earlier.replica, earlier.start, later.start)
        if later.token != earlier.token and not is_excused:
            yield f"{later} took over from {earlier}"


def leader_stops_without_the_cluster(history: History) -> Iterator[str]:
    for outage in history.times_of(Kind.CLUSTER_DOWN):
        tokens = {it.token for it in history.under(LEADER) if it.start < outage.start}
        for section in history.under(LEADER):
            allowed = TTL_SECONDS + LAG_SECONDS / 2 if section.token in tokens else 0
            if outage.start + allowed < section.start < outage.end:
                yield f"{section} began during {outage}"


def standby_takes_over_in_time(history: History) -> Iterator[str]:
    """A leader that stops releases its lease before it exits."""
    exits = {it.replica: it.end for it in history.times_of(Kind.SHUTDOWN)}
    for earlier, later in itertools.pairwise(history.under(LEADER)):
        exited_at = exits.get(earlier.replica, math.inf)
        seconds = later.start - exited_at
        is_excused = history.was_disrupted(later.replica, exited_at, later.start)
        if seconds > TAKEOVER_SECONDS + LAG_SECONDS / 2 and not is_excused:
            yield f"{later} began {seconds:.1f} s after the exit of {earlier.replica}"


def leader_returns(history: History) -> Iterator[str]:
    if not any(it.has_succeeded and it.start > history.end for it in history.under(LEADER)):
        yield "no leader has worked since the event"


def shards_spread_again(history: History) -> Iterator[str]:
    """Four shards on three replicas leave none of them idle."""
    if not history.has_shards:
        return
    owners = {
        it.lease: it.replica
        for it in history.sections
        if it.has_succeeded and it.start > history.end
    }
    if missing := set(SHARDS) - owners.keys():
        yield f"{sorted(missing)} have not worked since the event"
    elif len(workers := {owners[shard] for shard in SHARDS}) != REPLICAS:
        yield f"the shards are at {sorted(workers)}"


def each_occurrence_succeeds(history: History) -> Iterator[str]:
    done = {run.occurrence for run in history.under(JOB) if run.has_succeeded}
    for due in range(math.ceil(history.start / 60) * 60, int(history.end), 60):
        key = time.strftime("%Y-%m-%dT%H:%M", time.gmtime(due))
        if key not in done:
            yield f"{key} has not succeeded"


def only_outages_repeat_a_run(history: History) -> Iterator[str]:
    """An outage can hide a success from the replica or the cluster. A shutdown lets it finish."""
    outages = [it for it in history.disruptions if it.kind is not Kind.SHUTDOWN]
    for earlier, later in itertools.pairwise(history.under(JOB)):
        is_repeat = earlier.has_succeeded and later.occurrence == earlier.occurrence
        window = (earlier.start, earlier.end + LAG_SECONDS)
        if is_repeat and not any(outage.touches(*window) for outage in outages):
            yield f"{later} repeats {earlier}"


def reports_are_archived(history: History) -> Iterator[str]:
    if history.archives is None:
        return
    for run in history.under(JOB):
        if run.has_succeeded and run.occurrence not in history.archives.get(run.occurrence, ""):
            yield f"the archive of {run} lacks its row"


def no_request_hangs(history: History) -> Iterator[str]:
    for request in history.requests:
        if request.end - request.start >= request.seconds_max:
            yield f"{request} took {request.end - request.start:.1f} s"


def requests_succeed(history: History) -> Iterator[str]:
    done = {(it.replica, it.lease) for it in history.sections if it.has_succeeded}
    for request in history.requests:
        if request.status == 200:
            if (request.replica, ACCOUNT + request.account) not in done:
                yield f"{request} did no work"
        elif not history.was_disrupted(request.replica, request.start, request.end):
            yield f"{request} failed"


def replicas_exit_only_on_request(history: History) -> Iterator[str]:
    asked = {shutdown.replica for shutdown in history.times_of(Kind.SHUTDOWN)}
    for replica, code in history.exits.items():
        # uvicorn raises the signal again after its shutdown.
        if replica not in asked or code not in (0, -signal.SIGTERM):
            yield f"{replica} exited with {code}"


def failures_are_logged(history: History) -> Iterator[str]:
    expected = [(it.replica, JOB, JOB_ERROR) for it in history.under(JOB) if it.error == JOB_ERROR]
    for kind, cause in [(Kind.DATABASE_DOWN, DATABASE_DOWN), (Kind.CLUSTER_DOWN, NOT_EXTENDED)]:
        for outage in history.times_of(kind):
            leaders = [it.replica for it in history.under(LEADER) if it.start < outage.start]
            expected.append((leaders[-1], LEADER, cause))
    for request in history.requests:
        if request.status not in (0, 200):
            expected.append((request.replica, f"{request.account} failed", r"failed: \S"))
    for replica, subject, cause in expected:
        if not _explains(history.logs[replica], subject, cause):
            yield f"the log of {replica} lacks {subject!r} with the cause {cause!r}"


#: A violation of these is final.
SAFETY: list[Rule] = [
    sections_do_not_overlap,
    tokens_rise,
    leader_keeps_its_lease,
    leader_stops_without_the_cluster,
    standby_takes_over_in_time,
    only_outages_repeat_a_run,
    no_request_hangs,
    requests_succeed,
    replicas_exit_only_on_request,
]
#: After an event, a service gets time to satisfy these.
LIVENESS: list[Rule] = [
    leader_returns,
    shards_spread_again,
    each_occurrence_succeeds,
    reports_are_archived,
    failures_are_logged,
]


def violations(history: History, rules: list[Rule]) -> dict[str, list[str]]:
    return {rule.__name__: lines for rule in rules if (lines := list(rule(history)))}


def _successions(sections: list[Section]) -> Iterator[tuple[Section, Section]]:
    """Each section, after the previous one of its lease."""
    latest: dict[str, Section] = {}
    for section in sections:
        if section.lease in latest:
            yield latest[section.lease], section
        latest[section.lease] = section


def _explains(log: str, subject: str, cause: str) -> bool:
    """Whether a message has both the subject and the cause."""
    # In the shell, psql prints the cause in a message of its own.
    commands = "".join(PSQL_ERROR.findall(log))
    for message in MESSAGE.findall(log):
        text = message + commands if "failed" in message else message
        if subject in message and re.search(cause, text, re.IGNORECASE):
            return True
    return False
