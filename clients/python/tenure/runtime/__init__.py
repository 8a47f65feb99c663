"""Clocks, threads, signals and forks, in the same form on every system and event loop.

clock      elapsed time, as a holder must count it
timers     real time under freezegun
cancel     cancels a block; `repeat` repeats a dropped cancellation
children   the processes of a blocking work
native     real threads under gevent
refresh    reads files and resolves names on threads of its own
terminate  releases leases on SIGTERM; `signals` recognizes the program's handlers
fork       keeps a child process from using its parent's leases and connections
parking    parks the client's threads during a fork
system     the clocks and fork hooks of each operating system
"""
