"""Belief: the client's conclusion that it may act as the holder of a grant, and until when.

This module is pure. Times are arguments, in nanoseconds of holder time.

* A confirmed grant is held until `sent_at + hold_ms`. Extends only move that time later.
* An unconfirmed grant is not held until an extend succeeds.
* A grant is lost permanently when `safe_until` passes, when a release or transfer is sent, or
  when the cluster reports its end.

Invariant: `is_held(now)` is false for `now >= safe_until`, even if the cluster is unreachable.
"""

from collections.abc import Callable
from dataclasses import dataclass
from typing import Any

from .runtime.clock import MS

RHO_PER_MILLE = 10


@dataclass(frozen=True)
class Lost:
    """The loss of a grant.

    `why` is one of:
    * `released`, `transferred`: this session ended the grant. If `end` is set, another client
      did.
    * `given_up`: this session's transfer was refused, and `reason` has the code. The program
      stopped being the holder when the transfer was sent.
    * `unheard`: no extend succeeded in time. The grant may last a little longer in the cluster.
    * `closed`: the session was closed while a thread, a task, a job or `lead` used the lease.
    * `cancelled`: a signal, the caller or the move of a shard has stopped the work.
    * `timed_out`: a job or a lock has reached its `max_time`.
    * `forked`: this process is a child of the holder.
    * `revoked`: an operator revoked the grant.
    * `refused`: the cluster refused an extend; see `reason`.
    * `expired`, `unconfirmed`, `restored`: the cluster reported this end.
    * `lost`: the cluster reported the end without details.
    """

    token: int
    #: The kind of loss, from the list above.
    why: str
    #: The operator's reason if it was revoked, or why an extend or a transfer failed.
    reason: str | None = None
    #: How the grant ended, if the cluster reported it. It has the fields of `End`.
    end: dict[str, Any] | None = None

    def __str__(self) -> str:
        # With an `end`, something else ended it: an operator, an app-admin, or another program with
        # this instance.
        others = self.end is not None and self.why in ("released", "transferred")
        why = f"{self.why}, not by this session" if others else self.why
        return f"token {self.token} is lost: {why}" + (f": {self.reason}" if self.reason else "")


def safe_until(sent_at: int, grant: dict[str, Any]) -> int | None:
    """The end of belief after an answer to an attempt that was sent at `sent_at`. None if the
    holder must extend first."""
    # Count from the send time, because the cluster may have granted the lease as soon as the
    # request arrived. Cap `hold_ms`, so that a server bug cannot make the belief last longer than
    # the ttl and the clock rates allow.
    hold_ms_max: int = grant["ttl_ms"] * (1_000 - RHO_PER_MILLE) // (1_000 + RHO_PER_MILLE)
    hold_ms: int = min(grant["hold_ms"], hold_ms_max)
    return sent_at + hold_ms * MS if grant["confirmed"] else None


def extend_at(sent_at: int, now: int, grant: dict[str, Any]) -> int:
    """When to extend next. The attempt was sent at `sent_at` and answered at `now`."""
    if not grant["confirmed"]:
        return now
    # Use a third of the ttl if the server's time is missing, or leaves no room for a retry.
    said: int = grant["extend_after_ms"]
    after = said if 0 < said <= grant["hold_ms"] * 2 // 3 else int(grant["ttl_ms"]) // 3
    # Count from the send time, as `safe_until` does. After a slow response, counting from its
    # arrival would leave little time to extend.
    return max(now, sent_at + after * MS)


class Belief:
    """One grant, as its holder sees it."""

    def __init__(self, sent_at: int, now: int, grant: dict[str, Any]) -> None:
        self.token: int = grant["token"]
        self.safe_until: int | None = None
        self.extend_at = 0
        #: Why the grant will be lost at `safe_until`, if that is known. It is not extended any
        #: more.
        self.doom: Lost | None = None
        self._lost: Lost | None = None
        self.extended(sent_at, now, grant)

    def extended(self, sent_at: int, now: int, grant: dict[str, Any]) -> None:
        """Records a successful extend. It never restores a lost grant or shortens the belief."""
        assert grant["token"] == self.token, "an extend keeps its token"
        if self.lost(now) is not None:
            return
        #: Returns why the extends have failed since this one, if that is known.
        self.last_failure: Callable[[], str | None] = lambda: None
        self.ttl_ms: int = grant["ttl_ms"]
        until = safe_until(sent_at, grant)
        if until is not None and (self.safe_until is None or until > self.safe_until):
            self.safe_until = until
        self.extend_at = max(self.extend_at, extend_at(sent_at, now, grant))

    def is_held(self, now: int) -> bool:
        """Whether the program may act as the holder at `now`."""
        return self.safe_until is not None and self.lost(now) is None

    def remaining(self, now: int) -> int:
        """The nanoseconds until `safe_until`, or 0 if the grant is not held."""
        return (
            self.safe_until - now if self.safe_until is not None and self.lost(now) is None else 0
        )

    def lost(self, now: int) -> Lost | None:
        """Why the grant is over, or None. The first reason stays."""
        if self._lost is None and self.safe_until is not None and now >= self.safe_until:
            self._lost = self.doom or Lost(self.token, "unheard", self.last_failure())
        return self._lost

    def end(self, lost: Lost) -> None:
        """Ends the belief, before a release or transfer or after the cluster reported the end."""
        self._lost = self._lost or lost

    def gave_up(self, code: str, end: dict[str, Any] | None) -> None:
        """The transfer that ended belief was refused. This changes only the reason."""
        assert self._lost is not None, "belief ends before a transfer is sent"
        self._lost = Lost(self.token, "given_up", code, end)
