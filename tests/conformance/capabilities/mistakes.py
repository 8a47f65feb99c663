"""Settings with which two processes would silently use different leases."""

from .trial import Caller, Trial, row, until


def warnings(client: Caller, *words: str) -> list[str]:
    return [line for line in client.logged if all(word in line for word in words)]


async def expect_warning(client: Caller, *words: str) -> None:
    """Waits for a warning with all these words. It must come only once."""
    await until(lambda: warnings(client, *words))
    assert len(warnings(client, *words)) == 1, client.logged


@row("connect")
async def unexpanded_namespace_is_used_with_a_warning(trial: Trial) -> None:
    for namespace in ('"prod"', "prod # live", "$(POD_NS)"):
        client = await trial.new_client(trial.home.endpoint, TENURE_NAMESPACE=namespace)
        guard = await client.take()
        await client.do("get")
        assert (await trial.home.held(trial.name, namespace))["token"] == guard.token
        # A logger may escape the quotes.
        await expect_warning(client, "TENURE_NAMESPACE", namespace.strip('"'))


@row("connect")
async def ordinary_settings_cause_no_warning(trial: Trial) -> None:
    others = dict.fromkeys(("TENURE_TOKENS", "TENURE_HELD", "TENURE_PORT", "TENURE_DB"), "1")
    client = await trial.new_client(trial.home.endpoint, TENURE_NAMESPACE="prod-eu_1.a", **others)
    await client.take()
    await client.do("get")
    assert not warnings(client, "TENURE_"), client.logged
