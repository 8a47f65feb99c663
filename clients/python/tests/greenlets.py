"""greenlets.py ORDER: uses `tenure.sync` under gevent, and ends by SIGTERM.

ORDER `early`: gevent patches the standard library before `tenure` is imported.
ORDER `late`: it does so in a forked child of a process that has used the session, like gunicorn.
"""

import os
import sys

from gevent import monkey

if sys.argv[1] == "early":
    monkey.patch_all()

import asyncio
import signal
import time
import warnings

import gevent
import gevent.event

import tenure

session = tenure.sync.connect(namespace=sys.argv[1])
if sys.argv[1] == "late":
    with session.hold("import"):
        pass
    # Python warns a main program that forks while it has threads.
    warnings.filterwarnings("ignore", "This process .* is multi-threaded")
    if child := os.fork():
        sys.exit(os.waitstatus_to_exitcode(os.waitpid(child, 0)[1]))
    with warnings.catch_warnings(action="ignore"):  # `ssl` is already imported.
        monkey.patch_all()
    tenure.tls.context()
session.get("counter")  # In a child, a call of the main thread installs the handler of SIGTERM.
counter = 0


def increment() -> None:
    global counter
    with session.hold("counter"):
        before = counter
        time.sleep(0.005)
        counter = before + 1


gevent.joinall([gevent.spawn(increment) for _ in range(5)], raise_error=True)
print("turns", counter)
# Django refuses to use its database in a running loop.
print("loop", asyncio._get_running_loop())

guard, noticed = session.hold("lost", ttl=300), gevent.event.Event()
guard.on_lost(lambda _: noticed.set())
sleeper = gevent.spawn(guard.run, guard.sleep, 300)
gevent.get_hub().NOT_ERROR += (tenure.LeaseLost,)
session.revoke("lost", guard.token, now=True)
gevent.spawn(guard.set_value, "notices the loss").join()
sleeper.join()
print("run", type(sleeper.exception).__name__, noticed.wait(30))


leads = gevent.event.Event()


def work(guard: tenure.sync.Guard) -> None:
    try:
        leads.set()
        guard.sleep(300)
    finally:
        print("cleanup", guard.remaining() > 0)


gevent.spawn(session.election("leader", ttl=300).lead, work)
leads.wait()
os.kill(os.getpid(), signal.SIGTERM)
time.sleep(300)
