"""Parks the client's threads during a fork.

A child has only the thread that forked. A lock that another thread held at that moment stays locked
for good, whether it belongs to an import, `strptime`, OpenSSL or `getaddrinfo`. So a fork waits until
no thread of the client is *busy*, and the threads wait for the fork before they become busy again.

    idle ──▶ a fork is pending? ──no──▶ busy ──▶ idle
                   └─yes─▶ parked ──────▶┘

An event loop is idle while it waits for events. Every wait is bounded:

* A fork ignores a thread that has been busy for WAIT_SECONDS, such as a hung name lookup.
* A waiting fork lets the parked threads continue after each ATTEMPT_SECONDS, so extends go on.
* A thread waits only for the forks that it has found, so a series of forks cannot starve it.
* A thread waits at most PARK_SECONDS for a fork that another hook delays.

The module has no lock, because a signal handler can fork. Each side publishes its own state before
it reads the other's.
"""

import asyncio
import contextlib
import time
import weakref
from collections.abc import Coroutine, Iterator
from dataclasses import dataclass
from typing import Any

from .native import Loop, monotonic, original, running_loop
from .system import register_at_fork

#: The longest delay of a fork, in seconds.
WAIT_SECONDS = 2.0
#: The longest time that a fork stops an event loop, in seconds.
PARK_SECONDS = 0.25
ATTEMPT_SECONDS = 0.02
POLL_SECONDS = 0.001

# A connection would import the modules of these calls later. A thread that forks may hold the import
# lock, and the client's thread would then be stuck in the middle of that import.
time.strptime("2000", "%Y")
"a".encode("idna")

# No other greenlet may run inside a fork.
_thread_id = original("_thread", "get_ident")
_sleep = original("time", "sleep")


@dataclass(eq=False)
class _Attempt:
    """One attempt of a fork to park all threads."""

    #: Until when the threads wait for it. All times are on `monotonic()`.
    until: float = 0.0


class _Activity:
    """The state of one thread."""

    def __init__(self) -> None:
        #: None while the thread is idle.
        self.busy_since: float | None = monotonic()
        #: Empty unless the thread is parked.
        self.parked_for: tuple[_Attempt, ...] = ()

    def resume(self) -> None:
        """Makes the thread busy, after the pending forks."""
        self.busy_since = monotonic()
        if not _attempts:
            return
        self.parked_for = tuple(_attempts.copy().values())
        while any(monotonic() < attempt.until for attempt in self.parked_for):
            _sleep(POLL_SECONDS)
        self.busy_since = monotonic()
        self.parked_for = ()

    def delays(self, attempt: _Attempt, patience: float) -> bool:
        """Whether a fork must wait for the thread."""
        if attempt in self.parked_for:
            return False
        since = self.busy_since
        return since is not None and monotonic() < since + patience


class _Dial(_Activity):
    """An event loop of the program that has begun a connection. It never counts as idle."""

    #: Until when forks park the loop.
    until = 0.0


#: Both by thread id.
_activities: dict[int, _Activity] = {}
_attempts: dict[int, _Attempt] = {}
_dials: dict[weakref.ref[asyncio.AbstractEventLoop], _Dial] = {}


@contextlib.contextmanager
def busy() -> Iterator[None]:
    """Keeps other threads from forking during the block."""
    thread = _thread_id()
    if thread in _activities:
        yield
        return
    try:
        activity = _activities[thread] = _Activity()
        activity.resume()
        yield
    finally:
        _activities.pop(thread, None)


def run_loop(loop: Loop, main: Coroutine[Any, Any, None]) -> None:
    """Runs a loop until `main` has ended, and closes it."""
    selector: Any = loop.selector
    select = selector.select
    with busy(), contextlib.closing(loop):
        activity = _activities[_thread_id()]

        def select_idly(timeout: float | None) -> Any:
            activity.busy_since = None
            events = select(timeout)
            activity.resume()
            return events

        selector.select = select_idly
        loop.run_until_complete(main)


def note_dial() -> None:
    """The running loop begins a connection. If the loop is the program's, forks park it only during
    the next WAIT_SECONDS, because the program may block it for any time."""
    if _thread_id() in _activities:
        return
    for loop, dial in _dials.copy().items():
        if monotonic() >= dial.until:
            _dials.pop(loop, None)
    dial = _dials.setdefault(weakref.ref(asyncio.get_running_loop()), _Dial())
    dial.busy_since = monotonic()
    dial.until = dial.busy_since + WAIT_SECONDS


def _before_fork() -> None:
    thread = _thread_id()
    # This thread's own loop stands still meanwhile, and may have leases to extend.
    patience = WAIT_SECONDS if running_loop() is None else PARK_SECONDS
    deadline = monotonic() + patience
    while not _park(thread, patience) and monotonic() < deadline:
        pass


def _park(thread: int, patience: float) -> bool:
    """Makes one attempt. Returns whether the other threads are idle or parked."""
    ends = monotonic() + ATTEMPT_SECONDS
    attempt = _Attempt(ends)
    _end_attempt()
    _attempts[thread] = attempt
    dials = _park_program_loops()
    while monotonic() < ends:
        attempt.until = monotonic() + PARK_SECONDS
        others = [activity for other, activity in _activities.copy().items() if other != thread]
        if not any(activity.delays(attempt, patience) for activity in (*others, *dials)):
            return True
        _sleep(POLL_SECONDS)
    return False


def _park_program_loops() -> list[_Dial]:
    """Asks the loops that may be in a handshake to park between two callbacks."""
    asked = []
    for reference, dial in _dials.copy().items():
        loop = reference()
        if loop is None or loop is running_loop() or not loop.is_running():
            continue
        if monotonic() < dial.until:
            with contextlib.suppress(RuntimeError):  # The loop is closed.
                loop.call_soon_threadsafe(dial.resume)
                asked.append(dial)
    return asked


def _end_attempt() -> None:
    if attempt := _attempts.pop(_thread_id(), None):
        attempt.until = 0.0


def _after_in_child() -> None:
    _activities.clear()
    _attempts.clear()
    _dials.clear()


register_at_fork(before=_before_fork, after_in_parent=_end_attempt, after_in_child=_after_in_child)
