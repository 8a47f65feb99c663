"""Leader election: one process works, and the others wait to take over.

Usage: python election.py HOLDER
"""

import sys

import tenure

HOLDER = sys.argv[1]
service = tenure.Service(holder=HOLDER)


@service.leader("leader", every=0.5, ttl=5)
def work(guard: tenure.sync.Guard) -> None:
    print(f"{HOLDER} works on leader with token {guard.token}", flush=True)


service.run()
