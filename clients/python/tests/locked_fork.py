"""locked_fork.py PLACE API: forks while a first connection holds a lock.

Prints whether the child finds it locked. The lock stands for one of libc or OpenSSL, which no
test can hold on demand.

PLACE `lookup`, `certificates` or `handshake`: the call that takes the lock.
API `sync`, `asyncio` (on the forking thread) or `thread` (asyncio on another thread).
"""

import asyncio
import socket
import ssl
import sys
import threading
import warnings
from typing import Any

from forked import forked

import tenure
from tenure.runtime import parking

place, api = sys.argv[1:]
owner, name = {
    "lookup": (socket, "getaddrinfo"),
    "certificates": (ssl.SSLContext, "load_cert_chain"),
    "handshake": (ssl.SSLObject, "do_handshake"),
}[place]
function = getattr(owner, name)
lock, is_locked = threading.Lock(), threading.Event()


def locking(*args: Any, **options: Any) -> Any:
    with lock:
        if not is_locked.is_set():
            is_locked.set()
            threading.Event().wait(0.5)  # The call's duration.
        return function(*args, **options)


async def connect() -> None:
    async with tenure.open() as session:
        await session.get("any")


async def fork_on_the_loop() -> None:
    connecting = asyncio.create_task(connect())
    await asyncio.to_thread(is_locked.wait)
    print(forked(lock.locked))
    await connecting


setattr(owner, name, locking)
warnings.filterwarnings("ignore", "This process .* is multi-threaded")
# A busy machine must not exceed the bounds.
vars(parking).update(WAIT_SECONDS=60, PARK_SECONDS=60)
if api == "asyncio":
    asyncio.run(fork_on_the_loop())
else:
    work = {"sync": lambda: tenure.sync.open().get("any"), "thread": lambda: asyncio.run(connect())}
    thread = threading.Thread(target=work[api])
    thread.start()
    is_locked.wait()
    print(forked(lock.locked))
    thread.join()
