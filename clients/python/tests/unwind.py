"""unwind.py ENDPOINT: holds `job`, and forks a child that leaves all of its parent's blocks.

The child's exit runs through the guard's block, the session's, and the end of the event loop. The
parent then prints, as JSON, three facts: whether it holds the lease, whether its first connection
still answers, and whether its event loop is still woken when a thread ends.
"""

import asyncio
import json
import os
import signal
import sys

import tenure


async def hold_and_fork(endpoint: str) -> None:
    async with (
        tenure.connect(endpoint) as session,
        await session.hold("job", holder="parent") as guard,
    ):
        link = session._channel.links._current
        await asyncio.to_thread(int)
        child = os.fork()
        if child == 0:
            signal.alarm(30)
            sys.exit()
        assert os.waitpid(child, 0)[1] == 0, "the child did not exit normally"
        lease = await session.get("job")
        is_awake = True
        try:
            # The keeper wakes the loop within a second, even if the wake-up socket is broken.
            guard._grant._stop_extends()
            async with asyncio.timeout(5):
                await asyncio.to_thread(int)
        except TimeoutError:
            is_awake = False
        found = {
            "held": guard.is_held() and lease["held"]["token"] == guard.token,
            "same_connection": session._channel.links._current is link,
            "is_awake": is_awake,
        }
        print(json.dumps(found), flush=True)
        # With a broken wake-up socket, a normal exit would hang.
        os._exit(0)


async def main(endpoint: str) -> None:
    try:
        await hold_and_fork(endpoint)
    except SystemExit:
        # `asyncio.run` never returns in a forked child, even without this client.
        os._exit(0)


asyncio.run(main(sys.argv[1]))
