"""What a session knows about one lease."""

import asyncio


class Key:
    """The state of one lease. Its names are normalized (`names.py`)."""

    def __init__(self, namespace: str, name: str) -> None:
        self.namespace, self.name = namespace, name
        self.holder = ""
        #: The session claims or guards it.
        self.busy = False
        #: `loose`: until when an unanswered attempt can still win the lease. `stood_until`: until
        #: when the session held a grant, so that no attempt could win another.
        self.loose = self.stood_until = 0
        #: Set while no token is waiting to be released.
        self.released = asyncio.Event()
        self.tidying: asyncio.Task[None] | None = None
