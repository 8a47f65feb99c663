"""The order in which a session tries the addresses of one name."""

import itertools
import socket

from tenure.connections.dial import _starting_after


def test_shuffled_answers_give_the_same_order() -> None:
    a, b, c = ((socket.AF_INET, socket.SOCK_STREAM, 6, "", (f"127.0.0.{n}", 1)) for n in (1, 2, 3))
    for answer in itertools.permutations([a, b, c]):
        assert _starting_after(b, list(answer)) == [c, a, b]
