"""Sends each request to etcd and to the server under test, and compares the responses."""

import collections
import contextlib
import time
from collections.abc import Iterator, Sequence

from ..transports import PATIENCE, Stream
from ..wire import Json
from . import intended
from .sides import Side

#: Comparisons by method, outcome and protocol.
Tally = collections.Counter[tuple[str, str, str]]
#: The row of the tally that counts events instead of calls.
EVENTS = "(watch events)"


class Mismatch(AssertionError):
    def __init__(self, what: str, **details: object) -> None:
        parts = [f"{name}: {value!r}" for name, value in details.items()]
        super().__init__("\n".join([what, *parts]))
        self.what = what


class Pair:
    def __init__(self, etcd: Side, tested: Side, *, is_control: bool = False) -> None:
        self.sides = (etcd, tested)
        self.tally: Tally = collections.Counter()
        self.calls = 0
        #: The newest revision that etcd has reported.
        self.revision = 1
        #: The last responses of etcd and of the server under test, with nothing masked.
        self.last: tuple[Json, Json] = ({}, {})
        #: Whether the server under test is another etcd, which has no intended differences.
        self._is_control = is_control
        #: When the last call or stream began.
        self.sent_at = 0.0

    def call(self, protocol: str, method: str, request: Json | bytes, away: bool = False) -> Json:
        """Returns etcd's response."""
        if isinstance(request, dict) and (refusals := intended.refusals(method, request)):
            return self._expect_refusal(protocol, method, request, refusals)
        self.sent_at = time.monotonic()
        expected, actual = (side.call(protocol, method, request, away) for side in self.sides)
        return self.compare(protocol, method, request, expected, actual)

    def call_etcd(self, method: str, request: Json) -> None:
        """Makes a call that Tenure makes by itself."""
        for side in self.sides if self._is_control else self.sides[:1]:
            response = side.call("grpc", method, request)
            assert "code" not in response, f"{method} {request}: {response}"

    @contextlib.contextmanager
    def open(self, protocol: str, method: str, requests: Sequence[Json]) -> Iterator[list[Stream]]:
        """A stream to each side."""
        self.sent_at = time.monotonic()
        with contextlib.ExitStack() as stack:
            streams = (side.open(protocol, method, requests) for side in self.sides)
            yield [stack.enter_context(contextlib.closing(stream)) for stream in streams]

    def receive(self, protocol: str, method: str, request: Json, streams: list[Stream]) -> Json:
        """Compares the next message of two streams, and returns etcd's."""
        expected, actual = (next_message(stream, method, request) for stream in streams)
        return self.compare(protocol, method, request, expected, actual)

    def compare(
        self, protocol: str, method: str, request: Json | bytes, expected: Json, actual: Json
    ) -> Json:
        self.last = (expected, actual)
        if not self._is_control:
            seconds = time.monotonic() - self.sent_at
            expected = intended.from_etcd(method, request, expected, actual, seconds)
        masked = [intended.mask(method, request, response) for response in (expected, actual)]
        if masked[0] != masked[1]:
            details = {"request": request, "etcd": masked[0], "tested": masked[1]}
            raise Mismatch(f"{method} over {protocol}", **details)
        self.revision = max(self.revision, int(expected.get("header", {}).get("revision", 0)))
        self._count(method, _outcome(method, masked[0]), protocol)
        return expected

    def _expect_refusal(
        self, protocol: str, method: str, request: Json, refusals: list[intended.Refusal]
    ) -> Json:
        if self._is_control:
            return {"code": refusals[0].code}
        actual = self.sides[1].call(protocol, method, request)
        for refusal in refusals:
            has_text = refusal.message in (None, actual.get("message"))
            if actual.get("code") == refusal.code and has_text:
                # etcd has not seen this call, so it does not count towards `calls`.
                self.tally[method, f"only Tenure refuses {refusal.reason}", protocol] += 1
                return actual
        raise Mismatch(f"{method} over {protocol}", request=request, any_of=refusals, tested=actual)

    def _count(self, method: str, outcome: str, protocol: str) -> None:
        self.tally[method, outcome, protocol] += 1
        self.calls += 1


def next_message(stream: Stream, method: str, request: Json) -> Json:
    message = stream.receive(PATIENCE)
    if message is None:
        raise Mismatch(f"{method} sent nothing for {PATIENCE} s", request=request)
    return message


def _outcome(method: str, response: Json) -> str:
    if "code" in response:
        text = str(response.get("message")).removeprefix("etcdserver: ")
        return f"error {response['code']}: {'malformed request' if text == 'any' else text}"
    match method:
        case _ if "end" in response:
            return "end of the stream"
        case "Range":
            return "more" if "more" in response else "keys" if "kvs" in response else "no keys"
        case "DeleteRange":
            return "deleted" if "deleted" in response else "nothing to delete"
        case "Txn":
            nested = any("response_txn" in each for each in response.get("responses", []))
            return ("success" if "succeeded" in response else "failure") + ", nested" * nested
        case "LeaseKeepAlive" | "LeaseTimeToLive":
            return "unknown lease" if response.get("TTL", "-1") == "-1" else "ok"
        case "Watch":
            flags = [flag for flag in ("created", "canceled") if flag in response]
            return "refused" if len(flags) == 2 else flags[0] if flags else "progress"
    return "ok"
