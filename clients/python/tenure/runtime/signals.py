"""Recognizes signal handlers, and the exits that they cause, without replacing any handler."""

import inspect
import traceback
from types import FrameType


def is_handler(frame: FrameType) -> bool:
    """Whether a signal caused this call. A handler gets the interrupted frame as an argument."""
    names, varargs, _, values = inspect.getargvalues(frame)
    rest = values.get(varargs or "")
    arguments = [*map(values.get, names), *(rest if type(rest) is tuple else ())]
    return frame.f_back is not None and any(one is frame.f_back for one in arguments)


def is_in_handler() -> bool:
    """Whether a signal handler has called the current code."""
    return any(is_handler(frame) for frame, _ in traceback.walk_stack(inspect.currentframe()))


def chain(error: BaseException | None, until: BaseException | None = None) -> list[BaseException]:
    """An exception, and those that were being handled when it was raised, newest first."""
    found: dict[int, BaseException] = {}
    while error is not None and error is not until and id(error) not in found:
        found[id(error)] = error
        error = error.__context__
    return list(found.values())


def exit_in(error: BaseException | None, until: BaseException | None) -> BaseException | None:
    """The SystemExit or KeyboardInterrupt in the `chain` of an exception."""
    exits = (one for one in chain(error, until) if isinstance(one, SystemExit | KeyboardInterrupt))
    return next(exits, None)


def is_clean_exit(error: BaseException | None) -> bool:
    """Whether this is `sys.exit(0)` or `sys.exit()`, and no signal has caused it."""
    if not isinstance(error, SystemExit) or error.code not in (None, 0):
        return False
    return not is_from_signal(error)


def is_from_signal(error: BaseException) -> bool:
    """Whether a signal has caused an exception in the `chain` of this one."""
    return any(map(is_raised_by_handler, chain(error)))


def is_raised_by_handler(error: BaseException) -> bool:
    """Whether a signal has caused this exception itself."""
    frames = [frame for frame, _ in traceback.walk_tb(error.__traceback__)]
    # `gevent.signal_handler` passes no frame. The hub throws its exit into the main greenlet.
    modules = (frame.f_globals.get("__name__") for frame in frames)
    if isinstance(error, SystemExit) and "gevent.hub" in modules:
        return True
    return isinstance(error, KeyboardInterrupt) or any(map(is_handler, frames))
