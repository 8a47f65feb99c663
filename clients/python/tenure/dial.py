"""Connects to a host that may have several addresses.

An address can be silent: it drops packets, or accepts the connection and never responds. The next
address is then tried in parallel, as in RFC 8305, and the first complete handshake wins.
"""

import asyncio
import ipaddress
import socket
from collections.abc import Awaitable, Callable
from typing import Any, TypeVar

from . import timers
from .fork import guard
from .native import original
from .refresh import Refreshed

Connection = TypeVar("Connection")


class _UnreachableError(OSError):
    """An address did not accept the TCP connection."""


class Resolver:
    """Finds the addresses of hosts, and remembers the last good ones."""

    def __init__(self) -> None:
        self._names: dict[tuple[str, int], Refreshed[list[Any]]] = {}

    async def resolve(self, host: str, port: int, patience: float) -> list[Any]:
        """The results of `getaddrinfo`. `patience` is as in `Refreshed.get`."""

        def look_up(_previous: object = None) -> list[Any]:
            return list(original("socket", "getaddrinfo")(host, port, type=socket.SOCK_STREAM))

        try:
            ipaddress.ip_address(host)
        except ValueError:
            name = self._names.setdefault((host, port), Refreshed("tenure-resolver", look_up))
            return await name.get(patience)
        return look_up()  # This does not block for an IP address.


async def dial(
    addresses: list[Any],
    within: float,
    handshake: Callable[[socket.socket], Awaitable[Connection]],
    discard: Callable[[Connection], None],
) -> Connection:
    """Connects and runs `handshake`. The caller gives up after `within` seconds. `discard` closes a
    connection that was not the first. If all addresses fail, the error of a handshake takes
    precedence over that of a connection, because it says more."""
    untried = list(addresses)
    # Every address starts in the first half of the time.
    head_start = within / (2 * len(untried))
    running: set[asyncio.Task[Connection]] = set()
    errors: list[BaseException] = []

    def clean_up(loser: asyncio.Task[Connection]) -> None:
        if not loser.cancelled() and loser.exception() is None:
            discard(loser.result())

    try:
        while untried or running:
            if untried:
                running.add(asyncio.create_task(_attempt(untried.pop(0), handshake)))
            await timers.wait(running, head_start if untried else None, asyncio.FIRST_COMPLETED)
            for attempt in [one for one in running if one.done()]:
                running.remove(attempt)
                if (error := attempt.exception()) is None:
                    return attempt.result()
                errors.append(error)
    finally:
        for attempt in running:
            attempt.cancel()
            attempt.add_done_callback(clean_up)
    rejections = [error for error in errors if not isinstance(error, _UnreachableError)]
    raise rejections[0] if rejections else OSError("; ".join(map(str, errors)))


async def _attempt(
    found: Any, handshake: Callable[[socket.socket], Awaitable[Connection]]
) -> Connection:
    family, kind, protocol, _, address = found
    connection = None
    try:
        connection = original("socket", "socket")(family, kind, protocol)
        guard(connection)
        connection.setblocking(False)
        await asyncio.get_running_loop().sock_connect(connection, address)
    except BaseException as error:
        if connection is not None:
            connection.close()
        if isinstance(error, OSError):
            raise _UnreachableError(str(error)) from None
        raise
    return await handshake(connection)
