"""stopped_sync.py ENDPOINT MODE: holds the lease MODE with `tenure.sync`, and prints `holding`.

MODE `main`: the main thread works.
MODE `threads`: one thread works, another waits in the queue, and the main thread joins them.
MODE `orphan`: a thread connects and works after the main thread has ended.
MODE `stuck`: a thread is in a long blocking call.
MODE `daemon`: a daemon thread works, and the main thread ends.
MODE `own`: the program has its own handler, which exits with code 7.
"""

import signal
import sys
import threading
import time

import tenure

endpoint, mode = sys.argv[1:]
if mode == "own":
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(7))
session = tenure.sync.connect(endpoint)
holding = threading.Event()


def work() -> None:
    if mode == "orphan":
        threading.main_thread().join()
    with session.hold(mode, holder="h", ttl=300) as guard:
        try:
            print("holding", flush=True)
            holding.set()
            while True:
                guard.sleep(0.05)
        finally:
            time.sleep(3_600 if mode == "stuck" else 0)
            print("cleanup", "with" if guard.remaining() else "without", "the lease", flush=True)


if mode in ("main", "own"):
    work()
threads = [threading.Thread(target=work, daemon=mode == "daemon") for _ in range(2)]
for thread in threads:
    thread.start()
if mode == "daemon":
    holding.wait()
elif mode != "orphan":
    for thread in threads:
        thread.join()
