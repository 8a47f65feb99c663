"""The commands of docs/guide/local-cluster.md, as they are printed, and their repeated use."""

import contextlib
import re

import pytest
from rig import ROOT, TENURE_BIN

from .reader import Reader

pytestmark = pytest.mark.namespaces


@pytest.fixture
def reader(stack: contextlib.ExitStack) -> Reader:
    reader = Reader(stack)
    (reader.programs / "tenure").symlink_to(TENURE_BIN)
    return reader


def test_guide_runs_in_one_folder_and_git_adds_no_secret(reader: Reader) -> None:
    reader.run("git init --quiet")
    page = (ROOT / "docs/guide/local-cluster.md").read_text()
    for part in re.split("\n## |Stop the server", page)[1:]:
        reader.follow(part)
        reader.close_terminals()
    reader.run("test -s tenure/ca/client.key -a -s tenure/billing.token; git add --all")
    assert reader.run("git ls-files").split() == ["claims.log", "tenure.backup"]


def test_emptied_folders_can_be_used_again(reader: Reader) -> None:
    for _ in range(2):
        reader.start_server("tenure dev-cluster --members 1 --data cluster")
        reader.close_terminals()
        reader.start_server("tenure serve --dev")
        reader.run("tenure backup saved")
        reader.close_terminals()
        reader.run("tenure init; rm -r cluster/* tenure/* tenure-data/*")
        reader.run("tenure restore saved --data tenure-data; rm -r saved tenure-data/*")


def test_only_one_dev_cluster_takes_the_default_port(reader: Reader) -> None:
    exported = "export TENURE_ENDPOINTS=127.0.0.1:7400\n"
    assert exported not in reader.start_server("tenure dev-cluster --members 1 --json")
    first = reader.start_server("tenure dev-cluster --members 1 --data first")
    assert exported in first
    # The ports of a dead member stay reserved.
    reader.run(f"kill -9 {first.split()[3]}")
    reader.terminals[-1].wait_until(re.compile("member 1 .* exited").search)
    second = reader.start_server("tenure dev-cluster --members 1 --data second")
    assert exported not in second
    suggested = "\n".join(re.findall(r"(?m)^  (.*)", second))
    reader.run(f"({suggested} --patience 60s)")
