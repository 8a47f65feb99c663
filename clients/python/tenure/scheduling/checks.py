"""Checks before a job starts that the cluster can record its success."""

from ..connections.call import DEADLINE_SECONDS
from ..connections.channel import Channel
from ..connections.link import HELLO
from ..leases.request import Request
from ..outcome import BadCall, Refused

#: The first cluster version in which a release can start a cooldown.
CLUSTER_VERSION = 3


async def check_version(
    channel: Channel,
    ends: int | None,
    needs: int = CLUSTER_VERSION,
    feature: str = "a job that runs once",
) -> None:
    """An old cluster must fail before the job runs, and not at the release after it."""
    if channel.links.is_connected and channel.links.version.number >= needs:
        return
    try:
        welcome, _ = await channel.call("hello", dict(HELLO, needs=needs), ends=ends).run()
    except BadCall as no:
        message = (
            f"{feature} needs cluster version {needs}, and this server is "
            "older: upgrade all members, then run `tenure members upgrade`"
        )
        raise Refused({"code": "version", "message": message}) from no
    channel.links.version.learn(welcome)


async def check_limit(
    channel: Channel, request: Request, argument: str, cooldown_ms: int, wait_end: int
) -> None:
    """Raises BadCall if the namespace forbids the cooldown that `argument` asks for. A job whose
    release is refused would run again on the next machine."""
    # An overloaded member rejects reads first, so try for as long as the caller would wait.
    ends = max(wait_end, channel.after(DEADLINE_SECONDS))
    body = {"namespace": request.namespace, "name": request.name}
    lease, _ = await channel.call("get", body, ends=ends).run()
    limit_ms = lease.get("release_cooldown_ms_max")
    if limit_ms is not None and cooldown_ms > limit_ms:
        message = (
            f"{argument} is {cooldown_ms / 1_000:.12g} s, but namespace {request.namespace!r} "
            f"limits the cooldown of a release to {limit_ms / 1_000:.12g} s. The job has not "
            f"started; pass a shorter `{argument}`, or raise the limit with "
            "`tenure namespace set --release-cooldown-max`"
        )
        raise BadCall({"code": "bad_ttl", "message": message, "field": argument})
