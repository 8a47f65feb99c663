"""A client's warnings, and their absence with ordinary settings."""

from .trial import Caller, Trial, row, until


def warnings(client: Caller, *words: str) -> list[str]:
    return [line for line in client.logged if all(word in line for word in words)]


async def expect_warning(client: Caller, *words: str) -> None:
    """Waits for a warning with all these words. It must come only once."""
    await until(lambda: warnings(client, *words))
    assert len(warnings(client, *words)) == 1, client.logged


@row("connect")
async def ordinary_settings_cause_no_warning(trial: Trial) -> None:
    others = dict.fromkeys(("TENURE_TOKENS", "TENURE_HELD", "TENURE_PORT", "TENURE_DB"), "1")
    client = await trial.new_client(trial.home.endpoint, TENURE_NAMESPACE="prod-eu_1.a", **others)
    await client.take()
    await client.do("get")
    assert not warnings(client, "TENURE_"), client.logged
