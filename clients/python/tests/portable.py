"""portable.py ENDPOINT: holds a lease and forks, in a Python without the calls that macOS lacks."""

import os
import select
import sys
import time

for module, name in ((time, "CLOCK_BOOTTIME"), (os, "memfd_create"), (select, "epoll")):
    vars(module).pop(name, None)


def main() -> None:
    from forked import forked

    import tenure

    # After the imports, because the standard library would load modules that only macOS has.
    vars(sys)["platform"] = "darwin"
    with tenure.sync.connect(sys.argv[1]) as session, session.hold("a", holder="h") as guard:
        print(forked(guard.is_held), session.check("a", guard.token).holder)


main()
