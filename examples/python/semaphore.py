"""A semaphore: at most three processes work at a time.

Usage: python semaphore.py HOLDER
"""

import sys
import time

import tenure

HOLDER = sys.argv[1]


def train(gpu: tenure.sync.Guard) -> None:
    for _ in range(4):
        print(f"{HOLDER} works on {gpu.name} with token {gpu.token}", flush=True)
        time.sleep(0.5)


with tenure.sync.connect(holder=HOLDER) as session:
    while True:
        try:
            with session.hold("gpu", slots=3, ttl=5) as gpu:
                gpu.run(train, gpu)  # Interrupted if the slot is lost.
        except tenure.LeaseLost as error:
            print(error, file=sys.stderr)
