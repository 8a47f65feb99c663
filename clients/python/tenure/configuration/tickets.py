"""Session tickets, with which a new connection skips the exchange of certificates.

OpenSSL verifies nothing in a resumed handshake. A context therefore offers its ticket only where
the certificate of the full handshake would still be accepted (RFC 8446, section 4.6.1).

A ticket is immutable, and needs no lock. Threads and forked children can share it, because each
handshake makes a new key exchange.
"""

import ipaddress
import ssl
import time
from dataclasses import dataclass, replace
from typing import Any

#: How long a full handshake can be resumed, however often its ticket is renewed.
VERIFICATION_SECONDS = 24 * 60 * 60


@dataclass(frozen=True)
class Ticket:
    """A session, and what its full handshake has verified."""

    session: ssl.SSLSession
    #: The host of that handshake, and the hosts that its certificate names without a wildcard.
    hosts: frozenset[str]
    #: The end of its use, in Unix time.
    until: float


class _Connection(ssl.SSLObject):
    #: The ticket that the handshake has offered.
    offered: Ticket | None = None


class ResumingContext(ssl.SSLContext):
    """A client context that keeps the newest ticket of any member: every member accepts it."""

    sslobject_class = _Connection
    ticket: Ticket | None = None

    # asyncio has no argument for a session, but creates each connection with this method.
    def wrap_bio(self, *args: Any, **options: Any) -> ssl.SSLObject:
        connection, ticket = super().wrap_bio(*args, **options), self.ticket
        if (
            isinstance(connection, _Connection)
            and ticket is not None
            and time.time() < ticket.until
            and _normalized(connection.server_hostname or "") in ticket.hosts
        ):
            connection.session, connection.offered = ticket.session, ticket
        return connection

    def load_cert_chain(self, *args: Any, **options: Any) -> None:
        super().load_cert_chain(*args, **options)
        self.ticket = None

    def load_verify_locations(self, *args: Any, **options: Any) -> None:
        super().load_verify_locations(*args, **options)
        self.ticket = None


def keep_ticket(connection: ssl.SSLObject | None) -> None:
    """Stores the ticket of a connection in its context. Call this after the first response, which
    the ticket precedes. It does nothing without TLS, or with a program's own context."""
    if not isinstance(connection, _Connection):
        return
    context, session = connection.context, connection.session
    if not isinstance(context, ResumingContext) or session is None or not session.has_ticket:
        return
    if connection.session_reused:
        if connection.offered is not None:
            context.ticket = replace(connection.offered, session=session)
        return
    certificate: Any = connection.getpeercert()
    if certificate and context.check_hostname:
        names = certificate.get("subjectAltName", ())
        hosts = [name for kind, name in names if kind in ("DNS", "IP Address")]
        hosts.append(connection.server_hostname)
        expiry = ssl.cert_time_to_seconds(certificate["notAfter"])
        until = min(expiry, time.time() + VERIFICATION_SECONDS)
        context.ticket = Ticket(session, frozenset(map(_normalized, hosts)), until)


def _normalized(host: str) -> str:
    try:
        return str(ipaddress.ip_address(host))
    except ValueError:
        return host.lower()
