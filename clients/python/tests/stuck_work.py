"""stuck_work.py NAME KIND STATEMENT: runs STATEMENT as the work of a leader, a job, a shard or a lock.

The work first prints the name and token of its lease. SETUP has a statement that runs before it.
"""

import os
import subprocess
import sys
import time
from typing import Any

import tenure

name, kind, statement = sys.argv[1:]
options: dict[str, Any] = {}
finish_within = 0.2
exec(os.environ.get("SETUP", ""))
service = tenure.Service(name, **options)


def work(guard: tenure.sync.Guard) -> None:
    print(guard.name, guard.token, flush=True)
    exec(statement, {"guard": guard, "service": service, "subprocess": subprocess, "time": time})


def main() -> None:
    if kind == "lock":
        with service.lock("a", timeout=30, ttl=3) as held:
            held.run(work, held)
        return
    if kind == "leader":
        service.leader("a", ttl=3)(work)
    elif kind == "shard":
        service.shards("a", count=1, every=1, ttl=3)(work)
    else:
        service.job("a", cron="17 4 9 7 *", zone="UTC", ttl=3, finish_within=finish_within)(work)
    service.run()


if __name__ == "__main__":
    main()
