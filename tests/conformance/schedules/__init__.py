"""The tests of schedules, with real servers. Importing this package registers them."""

from . import attempts, interruptions, operators, records, shutdowns

__all__ = ["attempts", "interruptions", "operators", "records", "shutdowns"]
