"""A semaphore: at most three processes work at a time.

Usage: python semaphore.py HOLDER
"""

import sys

import tenure

HOLDER = sys.argv[1]


def train(gpu: tenure.sync.Guard) -> None:
    for _ in range(4):
        print(f"{HOLDER} works on {gpu.name} with token {gpu.token}", flush=True)
        gpu.sleep(0.5)  # Raises before the slot is lost.


with tenure.sync.connect(holder=HOLDER) as session:
    while True:
        try:
            with session.hold("gpu", slots=3, ttl=5) as gpu:
                train(gpu)
        except tenure.LeaseLost as error:
            print(error, file=sys.stderr)
