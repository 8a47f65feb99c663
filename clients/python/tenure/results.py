"""The results of reads. Each is a dict with the fields of the API, and has them as typed attributes.

`lease.held` is `lease["held"]`, or None if the response lacks that optional field. Fields that a
newer server adds are available by key.
"""

from collections.abc import Callable
from typing import Any, cast

Fields = dict[str, Any]


class Field[Value]:
    """An attribute that reads the key of the same name."""

    def __init__(self, convert: Callable[[Any], Value]) -> None:
        self._convert = convert

    def __set_name__(self, owner: type, name: str) -> None:
        self._name = name

    def __get__(self, result: Fields | None, owner: type | None = None) -> Value:
        if result is None:
            return cast(Value, self)  # Read from the class, as by `help`.
        return self._convert(result.get(self._name))


def optional[Value](convert: Callable[[Any], Value]) -> Field[Value | None]:
    """A field that is None if the response lacks it."""
    return Field(lambda value: None if value is None else convert(value))


class End(Fields):
    """How a grant ended."""

    token = Field(int)
    holder = Field(str)
    #: `expired`, `unconfirmed`, `released`, `transferred`, `revoked` or `restored`.
    why = Field(str)
    #: The operator's reason for a revoke.
    reason = optional(str)
    ago_ms = Field(int)
    #: The time that was left at the last extend.
    remained_ms = Field(int)


class Held(Fields):
    """The current grant of a lease."""

    holder = Field(str)
    token = Field(int)
    ttl_ms = Field(int)
    remaining_ms = Field(int)
    confirmed = Field(bool)
    value = optional(str)
    #: The grant's age. None if the cluster has no record of its start.
    held_for_ms = optional(int)
    #: The operator's reason, if the grant is revoked and ends at its deadline.
    ending = optional(str)
    ending_heir = optional(str)


class Cooldown(Fields):
    """A time in which only the `admitted` holder, if any, may claim a lease."""

    remaining_ms = Field(int)
    admitted = optional(str)


class Pin(Fields):
    """A pin, which keeps a grant from expiring."""

    entity = Field(str)
    why = optional(str)


class Lease(Fields):
    """The result of `get`, and an item of `list`."""

    namespace = Field(str)
    name = Field(str)
    held = optional(Held)
    cooldown = optional(Cooldown)
    pins = Field(lambda pins: [Pin(pin) for pin in pins or ()])
    last_end = optional(End)
    #: The longest cooldown of a release, if the namespace allows less than 366 days. Only in `get`.
    release_cooldown_ms_max = optional(int)
    revision = Field(int)


class HistoryEntry(Fields):
    """An item of `history`."""

    namespace = Field(str)
    name = Field(str)
    end = Field(End)


class Waiter(Fields):
    """A client in the queue of a lease."""

    holder = Field(str)
    #: If false, the waiter is skipped. It keeps its position if it reconnects soon.
    connected = Field(bool)
    #: How long it has waited.
    waited_ms = optional(int)
    #: If false, `waited_ms` is a lower bound, because the leader has changed.
    exact = optional(bool)


def _waiters(waiters: list[Fields] | None) -> list[Waiter]:
    return [Waiter(waiter) for waiter in waiters or ()]


class HeldSlot(Fields):
    """A slot of a pool, and its current grant."""

    slot = Field(int)
    holder = Field(str)
    token = Field(int)


class PoolQueue(Fields):
    """The held slots of a pool, and the waiters for any of its slots."""

    #: The largest size that a waiter has asked for. Without waiters, the cluster knows no size.
    slots = optional(int)
    held = Field(lambda slots: [HeldSlot(slot) for slot in slots or ()])
    waiters = Field(_waiters)
    #: The number of all waiters, also beyond the limit.
    total = Field(int)


class LeaseQueue(Fields):
    """The result of `queue`."""

    waiters = Field(_waiters)
    #: The number of all waiters, also beyond the limit.
    total = Field(int)
    #: Set if the name is that of a pool.
    pool = optional(PoolQueue)


class TokenCheck(Fields):
    """The result of `check`: the token belongs to the current grant."""

    token = Field(int)
    holder = Field(str)
    remaining_ms = Field(int)
    revision = Field(int)


class Revocation(Fields):
    """The result of `revoke`."""

    token = Field(int)
    #: The time until the grant ends. None after a revoke with `now`.
    remaining_ms = optional(int)
