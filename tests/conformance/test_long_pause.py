"""A waiter over HTTP closes its request at a silent member, so it must return in time."""

from itertools import pairwise

import pytest
from rig.overlap import overlap

from .case import start_case
from .drivers import DRIVERS, Driver
from .servers import Api
from .test_silence import STANDBY_TTL_SECONDS, connect

OVER_HTTP = [driver.case() for driver in DRIVERS if driver.name in ("go", "node")]


@pytest.mark.slow
@overlap()
@pytest.mark.parametrize("driver", OVER_HTTP)
async def test_waiter_keeps_dialling_its_silent_member(driver: Driver) -> None:
    """A member that resumes keeps the place of an absent waiter for only 5 s."""
    async with start_case(driver) as case:
        [member] = (await case.new_cluster()).members
        api = Api(member.url)
        client, [relay] = await connect(case, [member], "job")
        await api.occupy("job")
        client.ask("acquire", ttl_ms=STANDBY_TTL_SECONDS * 1_000)
        await api.await_waiters("job", 1)
        await api.await_age("job", 6_000)
        relay.swallow()
        relay.stall()
        await api.await_age("job", 50_000)
        gaps = [new.opened_at - old.closed_at for old, new in pairwise(relay.swallowed)]
        assert max(gaps) < 4
