"""A service with the bug that its argument names. The suite must find each of them.

overlap   on SIGTERM, it releases the lease while its work goes on
token     it prints its predecessor's token
slow      on SIGTERM, it exits without a release
"""

import asyncio
import os
import signal
import sys

import tenure


async def main(bug: str) -> None:
    terminated = asyncio.Event()
    async with tenure.connect() as session:
        guard = await session.hold("billing/leader", ttl=5)
        asyncio.get_running_loop().add_signal_handler(signal.SIGTERM, terminated.set)
        previous = (await session.get("billing/leader")).last_end
        token = previous.token if bug == "token" and previous else guard.token
        print(f"leads with token {token}", flush=True)
        await terminated.wait()
        if bug == "overlap":
            await guard.release()
            await asyncio.Event().wait()
        print(f"stopped with token {token}", flush=True)
        if bug == "slow":
            os._exit(0)
        await guard.release()


asyncio.run(main(sys.argv[1]))
