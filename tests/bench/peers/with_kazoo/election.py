"""Election with the recipe `Lock`, which the recipe `Election` wraps."""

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
    with contextlib.suppress(KazooException), client.Lock("/leader", holder):
        print(f"{holder} acquired leader", flush=True)
        while not in_doubt.is_set():
            print(f"{holder} works on leader", flush=True)
            time.sleep(0.5)
