"""The blocking API, for scripts, Flask, Django and Celery. A background thread extends the leases.

    session = tenure.sync.open("localhost:7400")
    with session.hold("db/primary", timeout=5) as guard:
        guard.run(work, guard.token)

All threads of a process can share one session. Calls, results and exceptions are those of the
asyncio API, which runs on the background thread. Use `hold` for a lock, `election(name).lead` for a
leader, and `schedule` for a job.

Modules:
    session, guard, watch  blocking wrappers of the asyncio classes
    election, schedule     the same, and they run the work in the calling thread
    shards                 runs the work of each shard in a thread, or in a `call_pool`
    short                  short locks, which the calling thread takes and releases by itself
    short_call, young      the call that takes such a lock, and its grant
    exchange               the attempts that it sends for them
    pool, connection       their connections
    green                  reaches a thread, or a greenlet of gevent
    awaiting               a lock of this API for a coroutine on another loop
    runner                 the background thread and its event loop
    deadline               ends a call at its deadline if that thread is stuck
    work                   one call of a work, and what happens if it does not stop
    shutdown               releases leases on SIGTERM and at exit
"""

from .election import Election
from .guard import Guard, Guards, ScheduledRun, Shard
from .session import Session, connect
from .session import open as open
from .watch import Watcher
from .work import Cancelled

__all__ = [
    "Cancelled",
    "Election",
    "Guard",
    "Guards",
    "ScheduledRun",
    "Session",
    "Shard",
    "Watcher",
    "connect",
]
