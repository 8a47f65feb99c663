"""The settings and the main loop that the Python programs share. See ../programs.py."""

import os
import select
import sys
import time
import urllib.parse
from collections.abc import Callable

RECIPE, NAME, VALUE = sys.argv[1:]
#: These libraries take only one endpoint.
ENDPOINT = urllib.parse.urlsplit(os.environ["ETCDCTL_ENDPOINTS"])
HOST, PORT = str(ENDPOINT.hostname), int(ENDPOINT.port or 0)
CA = os.environ.get("ETCDCTL_CACERT")
USER, PASSWORD = os.environ.get("ETCDCTL_USER"), os.environ.get("ETCDCTL_PASSWORD")
TTL = int(os.environ["LEASE_TTL"])
CALL_SECONDS = TTL // 2
#: etcd3 starts to watch after its attempt has failed, and misses a release in between. Without a
#: limit on the wait, it would then hang, also on etcd.
WAIT_SECONDS = 2
RETRY_SECONDS = 0.2


def take_turns(
    try_acquire: Callable[[], bool],
    release: Callable[[], bool],
    fencing_token: Callable[[], int] | None = None,
    keep_alive: Callable[[], None] = lambda: None,
) -> None:
    """Acquires and releases on request, and calls `keep_alive` three times a TTL in between."""
    while sys.stdin.readline():
        while not try_acquire():
            time.sleep(RETRY_SECONDS)
        print(f"holds {fencing_token()}" if fencing_token else "holds", flush=True)
        while not select.select([sys.stdin], [], [], TTL / 3)[0]:
            keep_alive()
        sys.stdin.readline()
        if not release():
            sys.exit("the lock was gone before its release")
        print("released", flush=True)


def refresh_until_answered(refresh: Callable[[], int], failure: type[Exception]) -> None:
    """Calls `refresh`, which returns the new TTL, until it does not raise `failure`."""
    while True:
        try:
            if refresh() <= 0:
                sys.exit("the lease has ended")
            return
        except failure as error:
            print(f"keep-alive: {error!r}", file=sys.stderr)
            time.sleep(RETRY_SECONDS)
