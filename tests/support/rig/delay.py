"""A TCP proxy that adds a fixed latency, and needs no root.

It uses threads and `select`, because asyncio rounds each timeout up to a whole millisecond. The
threads run in this process, so the latency is accurate only while the test itself waits.
"""

import contextlib
import select
import socket
import threading
import time
from collections import deque


def delayed(stack: contextlib.ExitStack, target: str, round_trip: float) -> str:
    """An address that reaches HOST:PORT with `round_trip` more seconds, half in each direction."""
    if not round_trip:
        return target
    listener = stack.enter_context(socket.create_server(("127.0.0.1", 0)))
    # Closing alone would not interrupt `accept`.
    stack.callback(listener.shutdown, socket.SHUT_RDWR)
    threading.Thread(target=_accept, args=(listener, target, round_trip / 2), daemon=True).start()
    return f"127.0.0.1:{listener.getsockname()[1]}"


def _accept(listener: socket.socket, target: str, delay: float) -> None:
    with contextlib.suppress(OSError):
        while True:
            client, _ = listener.accept()
            threading.Thread(target=_forward, args=(client, target, delay), daemon=True).start()


def _forward(client: socket.socket, target: str, delay: float) -> None:
    host, port = target.split(":")
    with (
        contextlib.suppress(OSError),
        client,
        socket.create_connection((host, int(port))) as server,
    ):
        responses = threading.Thread(target=_copy, args=(server, client, delay), daemon=True)
        responses.start()
        _copy(client, server, delay)
        responses.join()


def _copy(source: socket.socket, sink: socket.socket, delay: float) -> None:
    """Keeps reading while chunks are in flight, so that their delays do not add up."""
    in_flight: deque[tuple[float, bytes]] = deque()
    sources = [source]
    with contextlib.suppress(OSError):
        sink.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        while sources or in_flight:
            timeout = max(in_flight[0][0] - time.monotonic(), 0) if in_flight else None
            if select.select(sources, [], [], timeout)[0]:
                due = time.monotonic() + delay
                if chunk := source.recv(65_536):
                    in_flight.append((due, chunk))
                else:
                    sources = []
            while in_flight and in_flight[0][0] <= time.monotonic():
                sink.sendall(in_flight.popleft()[1])
    with contextlib.suppress(OSError):
        sink.shutdown(socket.SHUT_WR)
