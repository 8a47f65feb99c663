"""preload.py FORKS: forks workers during a first connection, as `gunicorn --preload` does.

Each round starts a master that has never connected, because only a first connection imports modules
and initializes OpenSSL. Prints the number of workers with each exit code. SIGALRM ends a hung one.
"""

import collections
import json
import os
import random
import signal
import sys
import threading
import time
import traceback
from collections.abc import Callable

import tenure

WORKERS_MAX = 10
HUNG_SECONDS = 30


def fork(work: Callable[[], None]) -> int:
    if child := os.fork():
        return child
    try:
        work()
    except BaseException:
        traceback.print_exc()
        os._exit(1)
    os._exit(0)


def master() -> None:
    session = tenure.sync.open()
    election = session.election(f"leader/{os.getpid()}")
    start, starter = os.pipe()

    def worker() -> None:
        os.close(starter)
        os.read(start, 1)  # An early start would take the processor from the master's connection.
        signal.alarm(HUNG_SECONDS)
        session.hold(f"worker/{os.getpid()}", timeout=5).release()

    threading.Thread(target=election.lead, args=(lambda guard: guard.lost(),), daemon=True).start()
    workers: list[int] = []
    while len(workers) < WORKERS_MAX:
        time.sleep(random.uniform(0, 0.003))
        if election.health().connected:
            break
        workers.append(fork(worker))
    os.close(starter)
    for one in workers:
        os.write(reporter, b"%d " % os.waitstatus_to_exitcode(os.waitpid(one, 0)[1]))


codes = collections.Counter[str]()
while codes.total() < int(sys.argv[1]):
    reports, reporter = os.pipe()
    child = fork(master)
    os.close(reporter)
    with open(reports) as file:
        codes.update(file.read().split())
    assert os.waitpid(child, 0)[1] == 0
print(json.dumps(codes))
