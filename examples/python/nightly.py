"""Once a night: cron starts this on every machine, and one of them runs the job.

Usage: python nightly.py HOLDER
"""

import os
import sys
import time

import tenure

ENDPOINTS = os.environ.get("TENURE_ENDPOINTS", "localhost:7400")
HOLDER = sys.argv[1]


def back_up(token: int) -> None:
    for _ in range(6):
        print(f"{HOLDER} works on nightly with token {token}", flush=True)
        time.sleep(0.5)


with tenure.sync.open(ENDPOINTS) as session:
    try:
        with session.once_each("nightly", "day", holder=HOLDER, ttl=5) as guard:
            guard.run(back_up, guard.token)
            print(f"{HOLDER} finished with token {guard.token}", flush=True)
    except tenure.Done as done:
        print(done, file=sys.stderr)
    except tenure.LeaseLost as error:
        sys.exit(str(error))
