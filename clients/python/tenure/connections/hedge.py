"""The hedge delay: how long a call waits for a response before it also tries another member.

The delay grows while the cluster is slow. Times are in seconds.
"""

#: The longest delay while the cluster is fast.
HEDGE_DELAY_MAX = 2.0
#: The longest delay of a confirmation, and of any call but an extend, while the cluster is slow.
SLOW_HEDGE_DELAY_DEFAULT = 5.0


class ResponseTimes:
    """The durations of the last two successful attempts that did not wait for a lease."""

    def __init__(self) -> None:
        self._last = (0.0, 0.0)

    def record(self, seconds: float) -> None:
        """Adds the duration of a successful attempt."""
        self._last = (self._last[1], seconds)

    def hedge_delay(self, base: float, most: float, rounds: int) -> float:
        """`base` is the delay while the cluster is fast, and `most` limits its growth. `rounds`
        is the number of times that every endpoint has timed out in this call."""
        # The faster of the two counts, so that one slow response does not delay a failover.
        slow = max(2 * min(self._last), base * 2.0 ** min(rounds, 16))
        return max(base, min(slow, most))
