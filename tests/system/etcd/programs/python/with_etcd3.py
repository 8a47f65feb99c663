"""Locks with the package etcd3, over gRPC."""

import application as app
import etcd3
import grpc

client = etcd3.client(
    app.HOST,
    app.PORT,
    ca_cert=app.CA,
    user=app.USER,
    password=app.PASSWORD,
    timeout=app.CALL_SECONDS,
)
lock = client.lock(app.NAME, ttl=app.TTL)


def refresh() -> int:
    try:
        return int(lock.refresh()[0].TTL)
    except grpc.RpcError as error:
        # The library translates only some status codes into its own exceptions.
        raise etcd3.Etcd3Exception from error


app.take_turns(
    try_acquire=lambda: lock.acquire(timeout=app.WAIT_SECONDS),
    release=lock.release,
    fencing_token=lambda: client.get(lock.key)[1].create_revision,
    keep_alive=lambda: app.refresh_until_answered(refresh, etcd3.Etcd3Exception),
)
