"""A request for a lease, with checked arguments and normalized names."""

from dataclasses import dataclass, field

from ..configuration.arguments import Duration, random_instance, seconds
from ..configuration.spelling import nfc
from ..results import Fields


@dataclass(frozen=True)
class Request:
    """The server checks the limits of names, values and the ttl, which depend on its settings."""

    namespace: str
    #: The lease, or the pool if `slots` is set.
    name: str
    holder: str
    ttl_ms: int
    value: str | None
    slots: int | None = None
    #: True for a candidate of an election. It is only for display.
    standby: bool | None = None
    #: Whether the guard belongs to the calling task or thread until a block takes it over.
    owned: bool = True
    #: Drawn for each call. `key.py` describes when a claim uses another.
    instance: int = field(default_factory=random_instance)

    @staticmethod
    def of(
        namespace: str,
        name: str,
        ttl: Duration,
        value: str | None,
        owned: bool = True,
        holder: str = "",
    ) -> Request:
        """From the arguments of a call. If the holder needs a connection, `by` adds it later."""
        if isinstance(name, list | set):
            raise TypeError(f"name is {name!r}: give one string, or use hold_all or claim_all")
        ttl_ms = round(seconds("ttl", ttl) * 1_000)
        return Request(nfc(namespace), nfc(name), nfc(holder), ttl_ms, value, owned=owned)

    def by(self, holder: str) -> Request:
        """The same request with this holder name."""
        return Request(**vars(self) | {"holder": nfc(holder)})

    def is_satisfied_by(self, namespace: str, name: str) -> bool:
        """Whether this lease is the requested one, or a slot of the requested pool."""
        if namespace != self.namespace:
            return False
        if self.slots is None:
            return name == self.name
        return any(name == f"{self.name}/{slot}" for slot in range(self.slots))

    def body(self) -> Fields:
        """The fields of a claim or acquire, without the instance and seq."""
        names = ("namespace", "name", "holder", "ttl_ms", "value", "slots", "standby")
        return {name: getattr(self, name) for name in names}
