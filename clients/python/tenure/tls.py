"""Certificates for `connect(tls=…)`."""

from .configuration.tls import context

__all__ = ["context"]
