"""Takes, extends and releases leases. `tenure/belief.py` decides when one is lost.

claimer        from a `request` to a guard; `several` takes all leases or none
pending_guard  lets `async with` enter a call's guard
turns          spreads a burst of calls
retry          repeats a campaign or a schedule's poll through outages
grant          extends and ends one grant, and announces its loss
guard_base     `run`, and the end of a block
blocks         which code runs under which lease; `threads` has `in_thread`
stuck          finds work that does not end
key            instances, and the release of grants that the program does not know of
sweep          finds such grants at a close
linger         keeps the leases of work that outlasts the close
"""
