"""Locks with the package etcd3gw, over the JSON gateway."""

import application as app
import etcd3gw
from etcd3gw.exceptions import Etcd3Exception

client = etcd3gw.client(
    app.HOST, app.PORT, protocol=app.ENDPOINT.scheme, ca_cert=app.CA, timeout=app.CALL_SECONDS
)
if app.PASSWORD:
    # The library has no setting for a password, so an application logs in by itself.
    login = {"name": app.USER, "password": app.PASSWORD}
    token = client.post(client.get_url("/auth/authenticate"), json=login)["token"]
    client.session.headers["Authorization"] = token
lock = client.lock(app.NAME, ttl=app.TTL)

app.take_turns(
    try_acquire=lock.acquire,
    release=lock.release,
    fencing_token=lambda: int(client.get(lock.key, metadata=True)[0][1]["create_revision"]),
    keep_alive=lambda: app.refresh_until_answered(lock.refresh, Etcd3Exception),
)
