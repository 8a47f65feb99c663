"""portable.py ENDPOINT: holds a lease, forks and sleeps, without the calls that macOS lacks."""

import select
import sys
import time

for module, name in ((time, "CLOCK_BOOTTIME"), (select, "epoll")):
    vars(module).pop(name, None)


def main() -> None:
    from forked import forked

    import tenure

    # After the imports, because the standard library would load modules that only macOS has.
    vars(sys)["platform"] = "darwin"
    with (
        tenure.sync.connect(sys.argv[1]) as session,
        session.hold("a", holder="h", ttl=600) as guard,
    ):
        print(forked(guard.is_held), session.check("a", guard.token).holder)
        other = session.hold("b", ttl=60)
        # On macOS, these two clocks count sleep, and `time.monotonic` does not.
        slept = dict.fromkeys((time.CLOCK_MONOTONIC, time.CLOCK_MONOTONIC_RAW), 60 * 10**9)
        read = time.clock_gettime_ns
        vars(time)["clock_gettime_ns"] = lambda clock: read(clock) + slept.get(clock, 0)
        assert not other.is_held()


main()
