"""The load test of docs/reference/juju.md, as it is printed."""

import contextlib
import re

import pytest
from rig import ROOT, TENURE_BIN

from .reader import Reader

pytestmark = pytest.mark.namespaces


def test_load_test_reaches_three_members_at_one_port(stack: contextlib.ExitStack) -> None:
    reader = Reader(stack)
    (reader.programs / "tenure").symlink_to(TENURE_BIN)
    page = (ROOT / "docs/reference/juju.md").read_text()
    output = reader.follow(page.partition("## Run a load test")[2])
    assert len(re.findall(" connected ", output)) == 3, output
    assert " claimed " in output
    for port in (7400, 7401, 7402):
        metrics = reader.run(f"curl --fail --silent http://127.0.0.1:{port}/metrics")
        assert re.search(r"(?m)^tenure_tls_handshakes_total\S* [1-9]", metrics), port
