"""Keeps the module names of earlier releases importable. New code uses the present names.

An old name is an alias of the present module, and no copy. So a pickle finds the same classes, and
`mock.patch` changes the module that runs. No new module or folder may take one of these names.
"""

import functools
import sys
from types import ModuleType

#: For each released module: its successor, and then the modules that have the rest of its names.
#: Only one row may list such modules for a successor.
MODULES = {
    "access": ["configuration.access"],
    "arguments": ["configuration.arguments"],
    "blocks": ["leases.blocks"],
    "call": ["connections.call"],
    "cancel": ["runtime.cancel"],
    "channel": ["connections.channel"],
    "claimer": ["leases.claimer"],
    "clock": ["runtime.clock"],
    "cluster": ["connections.cluster"],
    "credentials": ["configuration.credentials"],
    "dial": ["connections.dial"],
    "endpoints": ["configuration.endpoints"],
    "exits": ["scheduling.exits"],
    "fork": ["runtime.fork", "connections.dial"],
    "grant": ["leases.grant"],
    "hedge": ["connections.hedge"],
    "holder": ["configuration.holder"],
    "holding": ["leases.guard_base"],
    "job_guard": ["scheduling.job_guard"],
    "jobs": ["session"],
    "key": ["leases.key"],
    "kit": ["configuration.kit"],
    "leadership": ["leadership", "elections.terms", "leases.retry"],
    "lifecycle": ["lifecycle", "session", "state"],
    "link": ["connections.link"],
    "links": [
        "connections.failover",
        "configuration.endpoints",
        "connections.race",
        "connections.urgency",
        "connections.version",
    ],
    "mistakes": ["configuration.mistakes"],
    "names": ["configuration.spelling"],
    "namespace": ["configuration.namespace"],
    "native": ["runtime.native"],
    "observe": ["observe", "elections.changes"],
    "occurrence": ["scheduling.occurrence"],
    "occurrence_guard": ["scheduling.occurrence_guard"],
    "once": ["scheduling.period_start", "scheduling.checks"],
    "once_for": ["scheduling.occurrence_start"],
    "patience": ["connections.hedge"],
    "pem": ["configuration.pem"],
    "period": ["scheduling.period"],
    "planner": ["scheduling.planner"],
    "race": ["connections.race"],
    "reasons": ["scheduling.reasons"],
    "refresh": ["runtime.refresh"],
    "repeat": ["runtime.repeat"],
    "report": ["scheduling.report"],
    "request": ["leases.request"],
    "schedule": ["scheduling.schedule"],
    "session": ["session", "lifecycle", "queries", "leases.claimer", "leases.key"],
    "settings": ["configuration.settings"],
    "several": ["leases.several"],
    "signals": ["runtime.signals"],
    "sigterm_watch": ["scheduling.sigterm_watch"],
    "silence": ["connections.silence"],
    "sweep": ["leases.sweep"],
    "sync.take": ["sync.short_call"],
    "system": ["runtime.system"],
    "takes": ["lifecycle"],
    "taking": ["leases.pending_guard"],
    "terminate": ["runtime.terminate"],
    "threads": ["leases.threads"],
    "tickets": ["configuration.tickets"],
    "timers": ["runtime.timers"],
    "tls": ["tls", "configuration.tls"],
    "turns": ["leases.turns"],
    "version": ["connections.version"],
    "visit": ["connections.visit"],
    "websocket": ["connections.websocket"],
    "zone": ["scheduling.zone"],
}
#: The classes and constants whose own names have changed.
RENAMED = {
    "call.PATIENCE_MAX": "connections.hedge.HEDGE_DELAY_MAX",
    "jobs.Jobs": "session.Session",
    "links.TOKEN_POLL_SECONDS": "connections.failover.FILE_POLL_SECONDS",
    "patience.PATIENCE_MAX": "connections.hedge.HEDGE_DELAY_MAX",
    "patience.SLOW_PATIENCE_DEFAULT": "connections.hedge.SLOW_HEDGE_DELAY_DEFAULT",
    "session.TIDY_AGAIN": "leases.key.CLEANUP_PAUSE",
    "takes.Takes": "lifecycle.Lifecycle",
    "tls.TOKEN_START": "configuration.pem._TOKEN_START",
}


def install_aliases() -> None:
    """Call this after the package has imported all its modules."""
    for old, (successor, *others) in MODULES.items():
        module = sys.modules[f"{__package__}.{old}"] = _module(successor)
        _assign(old, module)
        if others:
            vars(module)["__getattr__"] = functools.partial(_find, successor, others)
    for old, new in RENAMED.items():
        path, _, name = new.rpartition(".")
        _assign(old, getattr(_module(path), name))


def _module(path: str) -> ModuleType:
    return sys.modules[f"{__package__}.{path}".rstrip(".")]


def _assign(path: str, value: object) -> None:
    parent, _, name = path.rpartition(".")
    setattr(_module(parent), name, value)


def _find(successor: str, others: list[str], name: str) -> object:
    # A module must not borrow another's `__all__`, for example.
    if not name.startswith("__"):
        for names in (vars(_module(other)) for other in others):
            if name in names:
                return names[name]
    raise AttributeError(f"module {_module(successor).__name__!r} has no attribute {name!r}")
