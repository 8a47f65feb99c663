"""The client for Tenure, a lease service. This is the asyncio API; `tenure.sync` is for threads.

    async with tenure.connect("localhost:7400") as session:
        async with await session.hold("db/primary", holder="mysql/0", ttl=15) as guard:
            await guard.run(work(guard.token))

The session extends the lease until the block ends. If the lease is lost, `run` cancels the work
and raises LeaseLost.

A process can be paused at any moment. So show `guard.token` to the protected resource
before the first read. The resource must reject tokens below the highest one that it has seen.

Modules:
    session    the calls that take leases; `queries` has the reads, and `results` their types
    claimer    from a `request` to a guard; `once`, `period` and `several` build on it
    guard      the program's handle for a lease; `holding` has `run` and the end of a block
    blocks     which code runs under which lease
    grant      extends and ends one grant
    key        instances, and the release of grants that the program does not know of
    channel    what all parts of a session share
    watch      a stream of changes
    belief     until when the program may act as the holder (pure)
    clock      elapsed time, as a holder must count it
    call       retries and timeouts of one call
    outcome    the exceptions, and what a response proves (pure)
    namespace  reads TENURE_NAMESPACE
    link       one WebSocket connection
    links      endpoint selection and reconnects
    cluster    binds a session to one cluster (pure)
    tls, pem   certificates, bearer tokens and their files
    fork       keeps a child process from using its parent's session
    terminate  releases leases on SIGTERM
"""

from . import sync
from .belief import Lost
from .guard import Guard, Guards
from .outcome import (
    BadCall,
    Done,
    LeaseLost,
    NestedHold,
    Refused,
    TenureError,
    Unavailable,
    Unknown,
)
from .results import Cooldown, End, Held, HistoryEntry, Lease, Pin, Revocation, TokenCheck
from .session import Session, connect
from .watch import Event, Watcher

__all__ = [
    "BadCall",
    "Cooldown",
    "Done",
    "End",
    "Event",
    "Guard",
    "Guards",
    "Held",
    "HistoryEntry",
    "Lease",
    "LeaseLost",
    "Lost",
    "NestedHold",
    "Pin",
    "Refused",
    "Revocation",
    "Session",
    "TenureError",
    "TokenCheck",
    "Unavailable",
    "Unknown",
    "Watcher",
    "connect",
    "sync",
]
__version__ = "0.1.1"
