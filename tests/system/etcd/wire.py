"""The methods of etcd's API, with their gRPC paths, JSON routes and protobuf messages."""

import importlib
from dataclasses import dataclass
from typing import Any

from google.protobuf import descriptor_pb2, descriptor_pool, message_factory

Json = dict[str, Any]

# This registers the packages etcdserverpb and mvccpb in the default pool.
_RPC = importlib.import_module("aetcd.rpc.rpc_pb2").DESCRIPTOR
_HEADER = ".etcdserverpb.ResponseHeader header"
#: aetcd lacks the messages of locks and elections. Their fields are numbered from 1.
_RECIPES = {
    "LockRequest": ["bytes name", "int64 lease"],
    "LockResponse": [_HEADER, "bytes key"],
    "UnlockRequest": ["bytes key"],
    "UnlockResponse": [_HEADER],
    "LeaderKey": ["bytes name", "bytes key", "int64 rev", "int64 lease"],
    "CampaignRequest": ["bytes name", "int64 lease", "bytes value"],
    "CampaignResponse": [_HEADER, ".recipes.LeaderKey leader"],
    "ProclaimRequest": [".recipes.LeaderKey leader", "bytes value"],
    "ProclaimResponse": [_HEADER],
    "LeaderRequest": ["bytes name"],
    "LeaderResponse": [_HEADER, ".mvccpb.KeyValue kv"],
    "ResignRequest": [".recipes.LeaderKey leader"],
    "ResignResponse": [_HEADER],
}


@dataclass(frozen=True)
class Method:
    path: str
    route: str
    request: Any
    response: Any


def _declare_recipes() -> None:
    file = descriptor_pb2.FileDescriptorProto(name="recipes", package="recipes", syntax="proto3")
    file.dependency.extend([_RPC.name, *(imported.name for imported in _RPC.dependencies)])
    for name, fields in _RECIPES.items():
        message = file.message_type.add(name=name)
        for number, declaration in enumerate(fields, start=1):
            kind, field_name = declaration.split()
            field = message.field.add(name=field_name, number=number)
            if kind.startswith("."):
                field.type, field.type_name = field.TYPE_MESSAGE, kind
            else:
                field.type = field.TYPE_BYTES if kind == "bytes" else field.TYPE_INT64
    descriptor_pool.Default().Add(file)


def _method(service: str, name: str, route: str) -> Method:
    package = "etcdserverpb" if service.startswith("etcdserverpb.") else "recipes"
    stem = {"Observe": "Leader", "Compact": "Compaction"}.get(name, name)
    find = descriptor_pool.Default().FindMessageTypeByName
    request, response = (find(f"{package}.{stem}{end}") for end in ("Request", "Response"))
    classes = map(message_factory.GetMessageClass, (request, response))
    return Method(f"/{service}/{name}", f"/v3/{route}", *classes)


_ROUTES = {
    "etcdserverpb.KV": {
        "Range": "kv/range",
        "Put": "kv/put",
        "DeleteRange": "kv/deleterange",
        "Txn": "kv/txn",
        "Compact": "kv/compaction",
    },
    "etcdserverpb.Watch": {"Watch": "watch"},
    "etcdserverpb.Lease": {
        "LeaseGrant": "lease/grant",
        "LeaseRevoke": "lease/revoke",
        "LeaseKeepAlive": "lease/keepalive",
        "LeaseTimeToLive": "lease/timetolive",
        "LeaseLeases": "lease/leases",
    },
    "etcdserverpb.Auth": {"Authenticate": "auth/authenticate"},
    "v3lockpb.Lock": {"Lock": "lock/lock", "Unlock": "lock/unlock"},
    "v3electionpb.Election": {
        name: f"election/{name.lower()}"
        for name in ("Campaign", "Proclaim", "Leader", "Observe", "Resign")
    },
}

_declare_recipes()
METHODS = {
    name: _method(service, name, route)
    for service, routes in _ROUTES.items()
    for name, route in routes.items()
}
