"""A lock of Python's service excludes the same lock in the examples `web` of other languages."""

import contextlib
from concurrent.futures import ThreadPoolExecutor
from urllib.parse import quote

import pytest
import tenure
from rig import ROOT, Postgres, Process, Tenure, new_folder, request, reserve_address, until
from rig.builds import BUILDS

from ..week.service import PROGRAMS

pytestmark = [pytest.mark.slow, pytest.mark.workers(9)]

ACCOUNTS = [
    "alice",
    "../x",
    "a/b c",
    "https://example.com/?q=" + "x" * 500,
    "می\u200cخواهم",
    "👨\u200d👩\u200d👧",
]


@pytest.mark.parametrize(
    "language", [pytest.param(it, marks=BUILDS.get(it, [])) for it in ("go", "node", "rust")]
)
def test_any_text_names_the_same_lock(stack: contextlib.ExitStack, language: str) -> None:
    [member] = Tenure(stack).members
    database = Postgres(stack)
    database.query((ROOT / "examples/web.sql").read_text())
    address = reserve_address(stack)
    variables = {"TENURE_ENDPOINTS": member.address, "DATABASE_URL": database.url}
    web = Process(stack, new_folder(stack) / "web.log")
    web.spawn(PROGRAMS[language], variables | {"PORT": address.split(":")[1]})
    web.wait_until(lambda _: request(address, "GET", "/healthz")[0] == 200)
    service = tenure.Service("billing", endpoints=member.address)
    stack.callback(service.stop)
    caller = stack.enter_context(ThreadPoolExecutor())

    for charged, account in enumerate(ACCOUNTS):
        with service.lock("account", account, timeout=30) as guard:
            path = f"/charge/{quote(account, safe='')}"
            charge = caller.submit(request, address, "POST", path, seconds=60)
            until(f"a waiter for {guard.name}", lambda: service.session.queue(guard.name).total)
            assert database.query("SELECT count(*) FROM charges") == str(charged)
        assert charge.result()[0] == 200
