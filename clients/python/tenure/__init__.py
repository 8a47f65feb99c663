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

Modules:
    session    the calls that take leases; `queries` has the reads, and `results` their types
    takes      the steps that those calls share; `turns` spreads a burst of them
    jobs       the calls for jobs; `once` and `period` space the runs
    schedule   runs the occurrences that `planner` gets from the cluster; `exits` judges sys.exit
    once_for   starts a named occurrence, and `occurrence_guard` ends it; both send a `report`
    reasons    why an attempt did not succeed (pure)
    occurrence keys, markers and defaults; `zone` checks TZ
    job_guard  decides whether a job was interrupted, with `signals` and `sigterm_watch`
    settings   the arguments of `connect`; `namespace` and `holder` choose those defaults
    lifecycle  a session's start and end; `state` closes it, and `sweep` finds stray grants then
    linger     keeps the leases of work that outlasts the close
    access     the file in TENURE_ACCESS_FILE
    mistakes   warnings about settings
    cancel     cancels a block; `repeat` repeats a dropped cancellation
    election   campaigns and `lead`; `leadership` has its rules, and `observe` follows the lease
    taking     lets `async with` enter a call's guard
    claimer    from a `request` to a guard; `once`, `once_for` and `several` build on it
    guard      the program's handle for a lease; `holding` has `run` and the end of a block
    threads    `in_thread`, for blocking work
    blocks     which code runs under which lease
    grant      extends and ends one grant
    key        instances, and the release of grants that the program does not know of
    channel    what all parts of a session share
    watch      a stream of changes
    belief     until when the program may act as the holder (pure)
    clock      elapsed time, as a holder must count it
    call       retries and timeouts of one call; `hedge` says when it also tries another member
    outcome    the exceptions, and what a response proves (pure)
    link       one WebSocket connection; `silence` notices that its member has stopped answering
    links      reconnects; `endpoints` has the addresses, and `race` tries them
    urgency    what a slow reconnect would cost; `rest` spares members that are full
    version    follows the cluster version
    cluster    binds a session to one cluster (pure)
    tls, pem   certificates, bearer tokens and their files; `credentials` follows their changes
    visit      gives each address of a name its turn
    refresh    reads files and resolves names on threads of its own
    system     the clocks and fork hooks of each operating system
    native     real threads under gevent
    timers     real time under freezegun
    fork       keeps a child process from using its parent's leases and connections
    parking    parks the client's threads during a fork
    terminate  releases leases on SIGTERM
    testing    a temporary server and fake guards, for a program's tests; `kit` redirects to it
"""

from . import sync
from .belief import Lost
from .election import Election
from .guard import Guard, Guards
from .leadership import Health
from .observe import Leader
from .occurrence import occurrence_key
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
from .session import Session, connect
from .session import open as open
from .threads import in_thread
from .watch import Event, Watcher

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
