"""One address in front of the members, which passes TCP through and checks no health."""

import contextlib

from rig import Member, Relay
from rig.overlap import Loop

#: Every member's certificate has it.
HOST = "127.0.0.9"


class Balancer:
    """An event chooses the member for each connection, so that bad luck is certain."""

    def __init__(self, stack: contextlib.ExitStack, member: Member) -> None:
        self._loop = Loop(stack)
        self._relay = Relay(HOST)
        self.url = f"https://{self._relay.address}"
        self._loop.run(self._relay.route(member.address))
        stack.callback(lambda: self._loop.run(self._relay.close()))

    def fail_over(self, member: Member, dead_dials: int = 0) -> None:
        """Silences the open connections and the next `dead_dials`. Later ones reach `member`."""

        async def change() -> None:
            self._relay.stall()
            self._relay.swallow(dead_dials)
            self._relay.redirect(member.address)

        self._loop.run(change())
