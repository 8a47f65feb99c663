"""The facts that the judge gets about one service. None of them comes from the cluster.

Times are Unix times, as in PostgreSQL's log. What has not ended has an infinite end.
"""

import enum
import math
from dataclasses import dataclass, field

LEADER = "billing/leader"
JOB = "billing/report"
#: The lock of a request has this prefix.
ACCOUNT = "billing/account/"
#: The leases of the shards, in the services that have them.
SHARDS = [f"billing/outbox/{slot}" for slot in range(4)]
REPLICAS = 3
#: The examples use the default.
TTL_SECONDS = 15
#: The examples wait 30 s for a lock.
REQUEST_SECONDS_MAX = 60


@dataclass(kw_only=True)
class Span:
    start: float
    end: float = math.inf

    def touches(self, start: float, end: float) -> bool:
        return self.start <= end and start <= self.end


@dataclass
class Section(Span):
    """One statement that a replica ran under a lease, as the database saw it."""

    lease: str
    replica: str
    token: int
    #: The job's key. Empty for other leases.
    occurrence: str = ""
    #: The database's message if the statement failed.
    error: str = ""

    @property
    def has_succeeded(self) -> bool:
        return self.end < math.inf and not self.error


@dataclass
class Request(Span):
    """One request, as its caller saw it."""

    replica: str
    account: str
    #: 0 if there was no response.
    status: int
    seconds_max: float = REQUEST_SECONDS_MAX


class Kind(enum.Enum):
    DATABASE_DOWN = enum.auto()
    #: No member runs.
    CLUSTER_DOWN = enum.auto()
    #: From the first kill until all members serve again.
    CLUSTER_RESTART = enum.auto()
    #: From a replica's SIGTERM to its exit.
    SHUTDOWN = enum.auto()


@dataclass
class Disruption(Span):
    """A time that excuses some failures. An event that records none must do no harm."""

    kind: Kind
    #: None if it affects all replicas.
    replica: str | None = None


@dataclass
class History(Span):
    """It starts when all replicas first campaign, and ends with the latest event."""

    #: In the order of their starts.
    sections: list[Section] = field(default_factory=list)
    requests: list[Request] = field(default_factory=list)
    disruptions: list[Disruption] = field(default_factory=list)
    #: Each replica's stdout and stderr.
    logs: dict[str, str] = field(default_factory=dict)
    #: The exit code of each replica that has exited.
    exits: dict[str, int] = field(default_factory=dict)
    #: The text of each occurrence's archive. Only the shell's job writes them.
    archives: dict[str, str] | None = None
    has_shards: bool = False

    def under(self, lease: str) -> list[Section]:
        return [section for section in self.sections if section.lease == lease]

    def times_of(self, kind: Kind) -> list[Disruption]:
        return [disruption for disruption in self.disruptions if disruption.kind is kind]

    def was_disrupted(self, replica: str, start: float, end: float) -> bool:
        return any(
            disruption.replica in (None, replica) and disruption.touches(start, end)
            for disruption in self.disruptions
        )
