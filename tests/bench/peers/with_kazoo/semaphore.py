"""At most three at a time, with the recipe `Semaphore`."""

import contextlib
import os
import sys
import threading
import time

from kazoo.client import KazooClient
from kazoo.exceptions import KazooException

holder = sys.argv[1]
client = KazooClient(f"127.0.0.1:{os.environ['PORT']}", timeout=5)
client.start()
# The recipes do not report a loss. Any change of the connection's state puts the lock in doubt.
in_doubt = threading.Event()
client.add_listener(lambda _: in_doubt.set())

while True:
    in_doubt.clear()
    with contextlib.suppress(KazooException), client.Semaphore("/gpu", holder, max_leases=3):
        print(f"{holder} acquired gpu", flush=True)
        for _ in range(4):
            if in_doubt.is_set():
                break
            print(f"{holder} works on gpu", flush=True)
            time.sleep(0.5)
