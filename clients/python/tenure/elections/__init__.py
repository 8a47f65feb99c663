"""Work under an election's lease: terms, their cancellation, and the changes of the leader.

terms    the rules of `lead`, for both APIs
changes  follows the lease through outages, for observers and for the leader
"""
