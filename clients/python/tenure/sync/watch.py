"""A blocking watch."""

from typing import Self

from .. import watch
from .runner import Runner


class Watcher:
    """All events after a revision, for a `for` loop. `tenure.Watcher` documents the errors."""

    def __init__(self, runner: Runner, inner: watch.Watcher) -> None:
        self._runner, self._inner = runner, inner

    @property
    def revision(self) -> int:
        """The last revision that was read. Another watch can continue after it."""
        return self._inner.revision

    def close(self) -> None:
        """Ends the watch, and the loop that reads it. Any thread may call this."""
        self._runner.soon(self._inner.close)

    def __iter__(self) -> Self:
        return self

    def __next__(self) -> watch.Event:
        try:
            return self._runner.call(self._inner.__anext__, discard=self._inner._put_back)
        except StopAsyncIteration:
            raise StopIteration from None

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()
