"""The client for Tenure, a lease service. `Service` has a program's leaders, jobs and locks:

    service = tenure.Service("billing")

    with service.lock("account", account, timeout=5) as guard:
        debit(account, guard.token)

Sessions have all other calls, such as pools and reads: `connect` and `open` for asyncio, and
`tenure.sync` for threads.

A process can be paused at any moment. So show `guard.token` to the protected resource
before the first read. The resource must reject tokens below the highest one that it has seen.

Each part imports only those below it, and each folder's `__init__.py` lists its modules:
    testing                a temporary server and fake guards, for a program's tests
    service                leaders, jobs and locks with their start and stop, over one session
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
"""

import importlib
import sys

from . import sync
from . import tls as tls
from .belief import Lost
from .configuration.naming import lease_name
from .election import Election
from .guard import Guard, Guards, ScheduledRun, Shard
from .leadership import Health
from .leases.threads import in_thread
from .observe import Leader
from .outcome import (
    BadCall,
    Busy,
    Done,
    Interrupted,
    LeaseLost,
    NestedHold,
    NotAcquired,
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
from .service import Service
from .session import Session, connect
from .session import open as open
from .watch import Event, Watcher

# Without `open`, so that `import *` does not hide the built-in function.
__all__ = [
    "BadCall",
    "Busy",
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
    "NotAcquired",
    "OtherCluster",
    "Pin",
    "PoolQueue",
    "Refused",
    "Revocation",
    "ScheduledRun",
    "Service",
    "Session",
    "Shard",
    "TenureError",
    "TokenCheck",
    "Unavailable",
    "Unknown",
    "Waiter",
    "Watcher",
    "connect",
    "in_thread",
    "lease_name",
    "sync",
]
__version__ = "0.1.5"

# Under `-X lazy_imports=all`, the hooks for forks and the exit would be registered late and in another
# order, and the session's thread would import modules while another thread forks.
# The tests for Windows run Python 3.14, which has no lazy imports.
if hasattr(sys, "get_lazy_imports") and sys.get_lazy_imports() == "all":
    sys.set_lazy_imports("normal")
    try:
        importlib.import_module("tenure.service.service")
    finally:
        sys.set_lazy_imports("all")
