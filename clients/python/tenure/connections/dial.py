"""Connects to a host that may have several addresses.

An address can be silent: it drops packets, or accepts the connection and never responds. The next
address is then tried in parallel, as in RFC 8305, and the first complete handshake wins.
"""

import asyncio
import ipaddress
import socket
from collections.abc import Awaitable, Callable
from typing import Any

from ..runtime import timers
from ..runtime.fork import guard
from ..runtime.native import original
from ..runtime.refresh import Refreshed


class _UnreachableError(OSError):
    """An address did not accept the TCP connection."""


class Resolver:
    """Finds the addresses of hosts, and remembers the last good ones.

    A session reconnects because its member has failed it, so each connection starts at the address
    after that of the previous one.
    """

    def __init__(self) -> None:
        self._names: dict[tuple[str, int], Refreshed[list[Any]]] = {}
        #: The address of each name's latest connection.
        self._used: dict[tuple[str, int], Any] = {}

    async def resolve(self, host: str, port: int, timeout: float) -> list[Any]:
        """The results of `getaddrinfo`. `timeout` is as in `Refreshed.get`."""

        def look_up(_previous: object = None) -> list[Any]:
            return list(original("socket", "getaddrinfo")(host, port, type=socket.SOCK_STREAM))

        try:
            ipaddress.ip_address(host)
        except ValueError:
            name = self._names.setdefault((host, port), Refreshed("tenure-resolver", look_up))
            return _starting_after(self._used.get((host, port)), await name.get(timeout))
        return look_up()  # This does not block for an IP address.

    def record_use(self, host: str, port: int, used: Any, found: list[Any]) -> int:
        """Returns how many addresses the connection could choose from; 0 for an IP address."""
        if (host, port) not in self._names:
            return 0
        self._used[host, port] = used
        # One member can have an address of each family.
        return len({address for family, *_, address in found if family == used[0]})


def _starting_after(used: Any, found: list[Any]) -> list[Any]:
    if used not in found:
        return found
    # The order must not depend on the name server, which may shuffle its answers.
    return sorted(found, key=lambda one: (one[0] != used[0], one[4] <= used[4], one[4]))


async def dial[Connection](
    addresses: list[Any],
    within: float,
    handshake: Callable[[socket.socket], Awaitable[Connection]],
    discard: Callable[[Connection], None],
) -> tuple[Connection, Any]:
    """Connects and runs `handshake`. Returns its result, and the address. The caller gives up after
    `within` seconds. `discard` closes a connection that was not the first. If all addresses fail,
    the error of a handshake takes precedence over that of a connection, because it says more."""
    untried = list(addresses)
    # Every address starts in the first half of the time.
    head_start = within / (2 * len(untried))
    running: dict[asyncio.Task[Connection], Any] = {}
    errors: list[BaseException] = []

    def clean_up(loser: asyncio.Task[Connection]) -> None:
        if not loser.cancelled() and loser.exception() is None:
            discard(loser.result())

    try:
        while untried or running:
            if untried:
                address = untried.pop(0)
                running[asyncio.create_task(_attempt(address, handshake))] = address
            await timers.wait(running, head_start if untried else None, asyncio.FIRST_COMPLETED)
            for attempt in [one for one in running if one.done()]:
                address = running.pop(attempt)
                if (error := attempt.exception()) is None:
                    return attempt.result(), address
                errors.append(error)
    finally:
        for attempt in running:
            attempt.cancel()
            attempt.add_done_callback(clean_up)
    rejections = [error for error in errors if not isinstance(error, _UnreachableError)]
    raise rejections[0] if rejections else OSError("; ".join(map(str, errors)))


async def _attempt[Connection](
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
