"""Calls on leases that the client does not hold."""

from ..client import success
from .trial import Trial, refusal, row


@row("get")
async def get_shows_the_grant(trial: Trial) -> None:
    assert not (await trial.client.do("get")).get("holder")
    token = await trial.occupy(value="10.0.0.7")
    lease = await trial.client.do("get")
    assert (lease["holder"], lease["token"], lease["value"]) == ("test", token, "10.0.0.7")


@row("check")
async def check_accepts_only_the_current_token(trial: Trial) -> None:
    token = await trial.occupy()
    await trial.client.do("check", token=token)
    await trial.release(token)
    refusal(await trial.client.start("check", token=token).response)


@row("list")
async def list_shows_the_leases_under_a_prefix(trial: Trial) -> None:
    names = [f"{trial.name}/in/a", f"{trial.name}/in/b"]
    for name in (*names, f"{trial.name}/out"):
        await trial.occupy(name)
    assert (await trial.client.do("list", prefix=f"{trial.name}/in/"))["names"] == names


@row("history")
async def history_shows_the_newest_end_first(trial: Trial) -> None:
    released = await trial.occupy(holder="a")
    await trial.release(released)
    revoked = await trial.occupy(holder="b")
    await trial.revoke(revoked, now=True)
    ends = [(end["token"], end["why"]) for end in (await trial.client.do("history"))["ends"]]
    assert ends == [(revoked, "revoked"), (released, "released")]


@row("queue")
async def queue_shows_the_waiters_in_order(trial: Trial) -> None:
    await trial.occupy()
    assert (await trial.client.do("queue"))["waiters"] == []
    for count, holder in enumerate(("z", "a"), 1):
        trial.client.ask("acquire", holder=holder, queued=True)
        await trial.home.await_waiters(trial.name, count)
    assert (await trial.client.do("queue"))["waiters"] == ["z", "a"]


@row("watch")
async def watch_reports_the_next_change(trial: Trial) -> None:
    token = await trial.occupy()
    after = (await trial.home.ask(f"leases/default/{trial.name}"))["revision"]
    watch = trial.client.start("watch", after=after)
    await trial.release(token)
    assert int(success(await watch.response)["revision"]) > int(after)


@row("revoke")
async def revoke_ends_a_grant_at_its_deadline_or_now(trial: Trial) -> None:
    token = await trial.occupy()
    await trial.client.do("revoke", token=token, why="maintenance")
    held = await trial.home.held(trial.name)
    assert held["token"] == token and "maintenance" in held.values(), held
    await trial.client.do("revoke", token=token, now=True)
    assert await trial.home.why_ended(trial.name, token) == "revoked"
    refusal(await trial.client.start("revoke", token=token).response)
