"""A work that cannot take the guard is rejected at the call, and not at its first run."""

import asyncio
import functools
import inspect
from typing import Any

import pytest

import tenure
from tenure.configuration.arguments import check_work
from tenure.testing import Server


@pytest.mark.parametrize("work", [lambda: None, lambda _guard, _key: None])
def test_wrong_parameters_are_rejected(work: Any) -> None:
    # With a wrong expression, a schedule ends even if it accepts the work.
    async def schedule(endpoint: str) -> None:
        async with tenure.open(endpoint) as session:
            await session.schedule("a", work, cron="wrong", zone="UTC")

    with Server() as server:
        with pytest.raises(TypeError, match="the guard"):
            asyncio.run(schedule(server.endpoint))
        with pytest.raises(TypeError, match="the guard"):
            server.session.schedule("a", work, cron="wrong", zone="UTC")
        with pytest.raises(TypeError, match="the guard"):
            server.session.election("a").lead(work)


def test_decorator_may_supply_arguments() -> None:
    def work(guard: object, database: object) -> None:
        pass

    decorated: Any = functools.wraps(work)(lambda guard: work(guard, "database"))
    check_work("lead", decorated)
    decorated.__signature__ = inspect.signature(work)
    check_work("lead", decorated)


def test_annotation_may_name_a_type_that_is_not_imported() -> None:
    names: dict[str, Any] = {}
    exec("def work(guard: Guard): pass", names)
    check_work("lead", names["work"])
