"""Once a night: keep this running on every machine, and one of them runs the job at 03:00 UTC.

Usage: python nightly.py HOLDER
"""

import sys

import tenure

HOLDER = sys.argv[1]
service = tenure.Service(holder=HOLDER)


@service.job("nightly", cron="0 3 * * *", zone="UTC", ttl=5)
def back_up(guard: tenure.sync.ScheduledRun) -> None:
    for _ in range(6):
        print(f"{HOLDER} works on nightly with token {guard.token}", flush=True)
        guard.sleep(0.5)  # Raises if the job must stop.
    print(f"{HOLDER} finished with token {guard.token}", flush=True)


service.run()
