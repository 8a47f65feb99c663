"""Clients for gRPC and for the JSON gateway, with one interface. They never repeat a call.

A request is a dict with `bytes`, `int` and `IntEnum` values. A response is a dict in the gateway's
form: bytes in base64, numbers as strings, and no zero fields. An error is a response with a `code`.
"""

import base64
import contextlib
import enum
import http.client
import json
import queue
import random
import ssl
import threading
import time
from collections.abc import Callable, Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import Any, Protocol

import grpc
from google.protobuf import json_format

from .wire import METHODS, Json

#: The deadline of each call, in seconds. It is long enough for an overloaded machine.
PATIENCE = 60
#: What a stream yields when the server has ended it without an error.
END: Json = {"end": True}


@dataclass(frozen=True)
class Stream:
    #: Returns the next message, or None if none arrives within that many seconds.
    receive: Callable[[float], Json | None]
    #: Only gRPC can send after the stream has opened.
    send: Callable[[Json], None]
    close: Callable[[], object]


@dataclass(frozen=True)
class Login:
    """For a server with TLS and authentication."""

    ca: Path
    token: str


class Transport(Protocol):
    def call(self, method: str, request: Json | bytes) -> Json:
        """Makes a unary call. A request in `bytes` is sent as it is."""

    def open(self, method: str, requests: Sequence[Json]) -> Stream:
        """Opens a stream, and sends its first requests."""


class Grpc:
    def __init__(
        self,
        stack: contextlib.ExitStack,
        address: str,
        login: Login | None = None,
        *,
        requires_leader: bool = False,
    ) -> None:
        options = [
            ("grpc.enable_http_proxy", 0),
            ("grpc.enable_retries", 0),
            ("grpc.max_receive_message_length", -1),
            ("grpc.use_local_subchannel_pool", 1),
        ]
        if login:
            trust = grpc.ssl_channel_credentials(login.ca.read_bytes())
            self.channel = stack.enter_context(grpc.secure_channel(address, trust, options))
        else:
            self.channel = stack.enter_context(grpc.insecure_channel(address, options))
        self._metadata: tuple[tuple[str, str], ...] = (("token", login.token),) if login else ()
        if requires_leader:
            self._metadata += (("hasleader", "true"),)

    def call(self, method: str, request: Json | bytes) -> Json:
        call: Any = self.channel.unary_unary(METHODS[method].path)
        body = request if isinstance(request, bytes) else to_protobuf(method, request)
        try:
            return _from_protobuf(method, call(body, PATIENCE, self._metadata))
        except grpc.RpcError as error:
            return _grpc_error(error)

    def open(self, method: str, requests: Sequence[Json]) -> Stream:
        outgoing: queue.SimpleQueue[bytes | None] = queue.SimpleQueue()
        incoming: queue.SimpleQueue[Json] = queue.SimpleQueue()
        for request in requests:
            outgoing.put(to_protobuf(method, request))
        if method == "Observe":
            # It takes one request, and the server may wait for the end of the requests.
            outgoing.put(None)
        start: Any = self.channel.stream_stream(METHODS[method].path)
        call = start(iter(outgoing.get, None), metadata=self._metadata)

        def read() -> None:
            try:
                for message in call:
                    incoming.put(_from_protobuf(method, message))
                incoming.put(END)
            except grpc.RpcError as error:
                incoming.put(_grpc_error(error))

        def receive(seconds: float) -> Json | None:
            with contextlib.suppress(queue.Empty):
                return incoming.get(timeout=seconds)
            return None

        def close() -> None:
            call.cancel()
            outgoing.put(None)

        threading.Thread(target=read, daemon=True).start()
        return Stream(receive, lambda request: outgoing.put(to_protobuf(method, request)), close)


class Gateway:
    """HTTP/1.1. It varies the spelling of its requests within what etcd accepts."""

    def __init__(
        self, stack: contextlib.ExitStack, address: str, login: Login | None = None
    ) -> None:
        self._address, self._login = address, login
        self._headers = {"Authorization": login.token} if login else {}
        self._connection = self._connect()
        self._used_at = time.monotonic()
        self._random = random.Random(0)
        stack.callback(self._connection.close)

    def call(self, method: str, request: Json | bytes) -> Json:
        body = request if isinstance(request, bytes) else self._encode(request)
        route = METHODS[method].route
        has_old_route = method in ("LeaseRevoke", "LeaseTimeToLive", "LeaseLeases")
        if has_old_route and self._random.random() < 0.5:
            route = route.replace("/v3/", "/v3/kv/")
        # Tenure closes a connection after 10 idle seconds. `request` opens a new one.
        if time.monotonic() - self._used_at > 5:
            self._connection.close()
        self._used_at = time.monotonic()
        was_cut = False
        try:
            headers = self._headers | {"Grpc-Timeout": f"{PATIENCE}S"}
            self._connection.request("POST", route, body, headers)
        except BrokenPipeError, ConnectionResetError:
            # A server may refuse a large body, and close the connection before it has all arrived.
            was_cut = True
        response = self._connection.getresponse()
        parsed = _parse(response.read())
        if was_cut or response.status != 200 and len(body) > 1 << 16:
            self._connection.close()
        return (
            parsed if response.status == 200 else {"code": None, "http": response.status} | parsed
        )

    def open(self, method: str, requests: Sequence[Json]) -> Stream:
        connection = self._connect()
        body = b"\n".join(map(self._encode, requests))
        connection.request("POST", METHODS[method].route, body, self._headers)
        socket, response = connection.sock, connection.getresponse()

        def receive(seconds: float) -> Json | None:
            if response.isclosed():
                return END
            socket.settimeout(seconds)
            try:
                line = response.readline()
            except TimeoutError:
                return None
            message = _parse(line) if line else END
            if isinstance(error := message.get("error"), dict):
                return {"code": error.get("grpc_code"), **error}
            return dict(message["result"]) if list(message) == ["result"] else message

        def send(_: Json) -> None:
            raise TypeError("etcd's gateway reads no request after its first response")

        def close() -> None:
            response.close()
            connection.close()

        return Stream(receive, send, close)

    def _connect(self) -> http.client.HTTPConnection:
        if not self._login:
            return http.client.HTTPConnection(self._address, timeout=PATIENCE)
        tls = ssl.create_default_context(cafile=self._login.ca)
        tls.verify_flags &= ~ssl.VERIFY_X509_STRICT
        return http.client.HTTPSConnection(self._address, timeout=PATIENCE, context=tls)

    def _encode(self, request: Json) -> bytes:
        as_text, in_camel_case = self._random.random() < 0.5, self._random.random() < 0.1
        spelled = _spell(request, as_text, in_camel_case)
        if self._random.random() < 0.1:
            spelled["unknown_field"] = [{"key": None}]
        return json.dumps(spelled).encode()


TRANSPORTS: dict[str, type[Grpc | Gateway]] = {"grpc": Grpc, "json": Gateway}


def to_protobuf(method: str, request: Json) -> bytes:
    return bytes(METHODS[method].request(**request).SerializeToString())


def _from_protobuf(method: str, body: bytes) -> Json:
    message = METHODS[method].response.FromString(body)
    return json_format.MessageToDict(message, preserving_proto_field_name=True)


def _grpc_error(error: grpc.RpcError) -> Json:
    return {"code": error.code().value[0], "message": error.details()}


def _parse(body: bytes) -> Json:
    try:
        return dict(json.loads(body))
    except ValueError:
        return {"not_json": body[:200].decode(errors="replace")}


def _spell(value: Any, as_text: bool, in_camel_case: bool) -> Any:
    match value:
        case dict():
            return {
                _camel_case(name) if in_camel_case else name: _spell(field, as_text, in_camel_case)
                for name, field in value.items()
            }
        case list():
            return [_spell(item, as_text, in_camel_case) for item in value]
        case bytes():
            return base64.b64encode(value).decode()
        case enum.IntEnum():
            return value.name if as_text else value.value
        case int() if as_text and not isinstance(value, bool):
            return str(value)
    return value


def _camel_case(name: str) -> str:
    first, *others = name.split("_")
    return first + "".join(map(str.capitalize, others))
