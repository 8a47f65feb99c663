"""Once a night: a lock, and a node that marks the day as done."""

import datetime
import os
import sys
import threading
import time

from kazoo.client import KazooClient

holder = sys.argv[1]
client = KazooClient(f"127.0.0.1:{os.environ['PORT']}", timeout=5)
client.start()
# The recipes do not report a loss. Any change of the connection's state puts the lock in doubt.
in_doubt = threading.Event()
client.add_listener(lambda _: in_doubt.set())

done = f"/nightly-{datetime.date.today()}"
with client.Lock("/nightly", holder):
    if not client.exists(done):
        for _ in range(6):
            if in_doubt.is_set():
                sys.exit("the lock may be lost")
            print(f"{holder} works on nightly", flush=True)
            time.sleep(0.5)
        client.create(done)
        print(f"{holder} finished", flush=True)
