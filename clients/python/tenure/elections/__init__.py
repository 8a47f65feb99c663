"""Work under an election's lease: terms, their cancellation, and the changes of the leader.

terms    the rules of `lead`, for both APIs
work     runs the work of one term under asyncio
shards   a worker of balanced shards, each of which is a term
changes  follows the lease through outages, for observers and for the leader
"""
