"""Finds work that does not end, for `health`, the log and the cluster."""

import asyncio
import contextlib
import logging

from ..connections.channel import Channel
from ..outcome import TenureError
from ..runtime import timers
from . import blocks
from .grant import Grant

#: Work is stuck this long after its loss, and after a stop, in seconds.
LOSS_SECONDS, STOP_SECONDS = 1.0, 60.0
#: The cluster forgets stuck work unless it is reported again this often, in seconds.
REPORT_SECONDS = 20.0

_PROBLEMS = {
    "outlived_lease": "the work under {!r} still runs after the loss of its lease: "
    "call guard.ensure_held() between its steps",
    "ignores_stop": "the work under {!r} still runs a minute after it was asked to stop: "
    "call guard.ensure_held() between its steps",
    "slow_call": "one call of the work under {!r} has taken over a minute: "
    "give its blocking calls a timeout",
}

_log = logging.getLogger("tenure")


def problem(channel: Channel, only: Grant | None = None) -> str | None:
    """Why a session's work, or that of one grant, fails the health check. Thread-safe."""
    for grant, reason in _find(channel).items():
        if reason != "slow_call" and only in (None, grant):
            return _PROBLEMS[reason].format(grant.key.name)
    return None


class Supervisor:
    """Looks at a session's work once a second. A short hold ends before it calls `wake`."""

    def __init__(self, channel: Channel) -> None:
        self._channel = channel
        self._task: asyncio.Task[None] | None = None
        #: For each stuck work, its reason and the holder time of its next report.
        self._reported: dict[Grant, tuple[str, int]] = {}

    def wake(self) -> None:
        """Starts the task, unless it runs."""
        if self._task is None or self._task.done():
            self._task = asyncio.create_task(self._run())

    async def _run(self) -> None:
        channel = self._channel
        while not channel.links.closed and (self._reported or _blocks(channel)):
            await timers.sleep(timers.STEP_SECONDS)
            found = _find(channel)
            self._reported = {one: last for one, last in self._reported.items() if one in found}
            for grant, reason in found.items():
                last_reason, due = self._reported.get(grant, (None, 0))
                if reason != last_reason:
                    _log.warning("%s", _PROBLEMS[reason].format(grant.key.name))
                elif channel.until(due):
                    continue
                self._reported[grant] = (reason, channel.after(REPORT_SECONDS))
                channel.spawn(_report(grant, reason))


def _blocks(channel: Channel) -> list[blocks.Block]:
    return [block for block in blocks.open_blocks.copy() if block.grants[0].channel is channel]


# A work with several grants has the name of the first.
def _find(channel: Channel) -> dict[Grant, str]:
    now = channel.clock.now()
    return {
        block.grants[0]: reason
        for block in _blocks(channel)
        for grant in block.grants
        if (reason := _reason(grant, now))
    }


def _reason(grant: Grant, now: int) -> str | None:
    if grant.is_given_up:  # The work has released the lease itself, and may continue.
        return None
    # After a close, the grant lingers, so its work is not beside a successor.
    if (lost := grant.belief.lost(now)) and lost.why != "closed":
        return "outlived_lease" if grant.overrun() >= LOSS_SECONDS else None
    if stopped_at := grant.stopped_at or grant.ended_at:
        return "ignores_stop" if now - stopped_at >= STOP_SECONDS * 1e9 else None
    return "slow_call" if grant.slow_at and now >= grant.slow_at else None


async def _report(grant: Grant, reason: str) -> None:
    key = grant.key
    work = {"namespace": key.namespace, "name": key.name, "holder": key.holder}
    with contextlib.suppress(TenureError):
        await grant.channel.ask("stuck", **work, token=str(grant.belief.token), reason=reason)
