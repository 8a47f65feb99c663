"""The tests, grouped like the rules in docs/writing-a-client.md. Importing them registers them."""

from . import attempts, belief, connections, identity, late, locks, patience

__all__ = ["attempts", "belief", "connections", "identity", "late", "locks", "patience"]
