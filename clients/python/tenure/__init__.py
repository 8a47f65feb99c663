"""The client for Tenure, a lease service. This is the asyncio API; `tenure.sync` is for threads.

    async with tenure.connect("localhost:7400") as session:
        async with session.hold("db/primary", timeout=5) as guard:
            await guard.run(work(guard.token))

The session extends the lease until the block ends. If the lease is lost, `run` cancels the work
and raises LeaseLost.

For a leader, use `session.election(name).lead(work, restart_after=5)`. For a job, use
`session.schedule`. A service gets its session from `open`, which starts without the cluster.

A process can be paused at any moment. So show `guard.token` to the protected resource
before the first read. The resource must reject tokens below the highest one that it has seen.

Each part imports only those below it, and each folder's `__init__.py` lists its modules:
    testing                a temporary server and fake guards, for a program's tests
    sync                   the blocking API
    session, election      the public calls; `lifecycle` and `state` start and close a session
    elections, scheduling  work under a lease: terms, and jobs
    leases, guard          taking, extends and releases
    watch                  a stream of changes
    connections            dials, calls, retries and failover
    configuration, tls     arguments, variables, access files and certificates
    outcome, results       the exceptions, and the results of reads
    belief                 until when the program may act as the holder (pure)
    runtime                clocks, threads, signals and forks

`compat` keeps the module names of earlier releases importable.
"""

from . import compat, sync
from . import tls as tls
from .belief import Lost
from .election import Election
from .guard import Guard, Guards
from .leadership import Health
from .leases.threads import in_thread
from .observe import Leader
from .outcome import (
    BadCall,
    Done,
    Interrupted,
    LeaseLost,
    NestedHold,
    OtherCluster,
    Refused,
    TenureError,
    Unavailable,
    Unknown,
)
from .results import (
    Cooldown,
    End,
    Held,
    HeldSlot,
    HistoryEntry,
    Lease,
    LeaseQueue,
    Pin,
    PoolQueue,
    Revocation,
    TokenCheck,
    Waiter,
)
from .scheduling.occurrence import occurrence_key
from .session import Session, connect
from .session import open as open
from .watch import Event, Watcher

compat.install_aliases()

# Without `open`, so that `import *` does not hide the built-in function.
__all__ = [
    "BadCall",
    "Cooldown",
    "Done",
    "Election",
    "End",
    "Event",
    "Guard",
    "Guards",
    "Health",
    "Held",
    "HeldSlot",
    "HistoryEntry",
    "Interrupted",
    "Leader",
    "Lease",
    "LeaseLost",
    "LeaseQueue",
    "Lost",
    "NestedHold",
    "OtherCluster",
    "Pin",
    "PoolQueue",
    "Refused",
    "Revocation",
    "Session",
    "TenureError",
    "TokenCheck",
    "Unavailable",
    "Unknown",
    "Waiter",
    "Watcher",
    "connect",
    "in_thread",
    "occurrence_key",
    "sync",
]
__version__ = "0.1.4"
