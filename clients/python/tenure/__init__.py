"""The asyncio client for Tenure, a lease service.

    async with tenure.connect("localhost:7400") as session:
        async with await session.hold("db/primary", holder="mysql/0", ttl=15) as guard:
            while guard.is_held():
                await work(guard.token)

The session extends the lease until the block ends or the lease is lost. `await guard.lost()`
waits for the loss and returns its reason.

A process can be paused right after `is_held()`. So show `guard.token` to the protected resource
before the first read. The resource must reject tokens below the highest one that it has seen.

Modules:
    session    claims and reads
    guard      a lease that is extended automatically
    watch      a stream of changes
    belief     until when the program may act as the holder (pure)
    clock      elapsed time, as a holder must count it
    call       retries and timeouts of one call
    outcome    the exceptions, and what a response proves (pure)
    link       one WebSocket connection
    links      endpoint selection and reconnects
    cluster    binds a session to one cluster (pure)
    tls, pem   certificates, bearer tokens and their files
    fork       keeps a child process from using its parent's session
    terminate  releases leases on SIGTERM
"""

from .belief import Lost
from .guard import Guard
from .outcome import BadCall, Refused, TenureError, Unavailable, Unknown
from .session import Session, connect
from .watch import Event, Watcher

__all__ = [
    "BadCall",
    "Event",
    "Guard",
    "Lost",
    "Refused",
    "Session",
    "TenureError",
    "Unavailable",
    "Unknown",
    "Watcher",
    "connect",
]
__version__ = "0.1.0"
