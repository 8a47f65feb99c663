"""Makes a leader reclaim keyspaces and namespaces. Each takes a minute."""

from rig import Member, until

from .keys import ALL, call, put
from .member import attempt_command


def reclaim_keyspaces(member: Member) -> None:
    """The keyspace `etcd` must not exist yet. It then starts above the reclaimed ones."""
    operator = member.token
    start = call(member, "kv/range", **ALL)["header"]["revision"]
    for number in range(49):
        flags = ["--role", "operator", "--namespace", f"emptied-{number}"]
        member.token = attempt_command(member, "token", "create", "ci", *flags).stdout.strip()
        call(member, "kv/put", **put(b"key", b""))
        call(member, "kv/deleterange", **ALL)
        member.token = operator
    until(
        "a new start", lambda: call(member, "kv/range", **ALL)["header"]["revision"] != start, 180
    )


def reclaim_namespaces(member: Member) -> None:
    for number in range(3_073):
        claim = {"namespace": f"once-{number}", "name": "a", "holder": "h", "ttl_ms": 1_000}
        member.ask("/v1/claim", claim)
    history = "/v1/history?namespace=once-1000"
    until("an end", lambda: member.ask(history)["ends"])
    until("a reclaimed history", lambda: not member.ask(history)["ends"], 180)
