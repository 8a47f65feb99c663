"""20 shards with the recipe `SetPartitioner`, which also rebalances them."""

import os
import sys
import time

from kazoo.client import KazooClient

holder = sys.argv[1]
client = KazooClient(f"127.0.0.1:{os.environ['PORT']}", timeout=5)
client.start()

while True:
    party = client.retry(client.SetPartitioner, "/shards", range(20), time_boundary=1)
    while not party.failed:
        if party.release:
            party.release_set()
        party.wait_for_acquire(1)
        if party.acquired:
            print(f"{holder} acquired shards", flush=True)
        while party.acquired:
            for shard in party:
                print(f"{holder} works on shards/{shard}", flush=True)
            time.sleep(0.5)
