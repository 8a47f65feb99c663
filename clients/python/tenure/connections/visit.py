"""Counts a session's consecutive links to one endpoint.

A host name can stand for several members, and the other endpoints may be machines that no longer
exist. A name with three addresses therefore gets three links in a row, before the other endpoints
have their turn. `Resolver` chooses the address.
"""

from ..runtime import native

#: A link that lasts this many seconds has worked, so the count starts again.
SETTLED_SECONDS = 10.0


class Visit:
    def __init__(self) -> None:
        #: How many addresses the host of the latest link has; 0 for an IP address.
        self.addresses = 0
        self._links = 0
        #: When the latest link was opened, on `native.monotonic()`.
        self._since = 0.0

    def record(self, addresses: int, is_same_endpoint: bool) -> None:
        """Counts a new link."""
        self.addresses = addresses
        self._links = self._count() + 1 if is_same_endpoint else 1
        self._since = native.monotonic()

    def has_untried_address(self) -> bool:
        """Whether the next link should go to the same endpoint."""
        return self.addresses > 1 and self._count() % self.addresses != 0

    def age(self) -> float:
        """The seconds since the latest link was opened."""
        return native.monotonic() - self._since

    def _count(self) -> int:
        return self._links if self.age() < SETTLED_SECONDS else 1
