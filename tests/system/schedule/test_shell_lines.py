"""Under Debian's cron on three hosts with a shared folder, a shell line has its effect once."""

import contextlib
import gzip
from datetime import UTC, datetime

import pytest
from rig import new_folder, until

from .cluster import Cluster
from .cron import LEAD, start_daemon, unpack_cron, write_files

pytestmark = [pytest.mark.slow, pytest.mark.namespaces, pytest.mark.prepare(call=unpack_cron)]

#: The end of each job's line. Cron starts it in the shared folder.
JOBS = {
    "pipe": "-c 'echo rows | gzip >>pipe.gz'",
    "redirection": "-c 'echo rows >redirection'",
    "and": "-c 'echo report >>and && echo mail >>and'",
    "cd": "-c 'cd app && echo here >>cd'",
    "variable": "-c 'DAY=$TENURE_OCCURRENCE printenv DAY >>variable'",
    "broken-pipe": "-c 'false | gzip >broken.gz'",
    "missing": "-- no-such-program",
    "missing-in-line": "-c 'no-such-program | cat'",
    # Here, the `&&` belongs to cron's shell.
    "control": "-- true && echo mail >>control",
}
FAILING = ["broken-pipe", "missing", "missing-in-line"]


def test_each_line_has_its_effect_once(stack: contextlib.ExitStack) -> None:
    cluster = Cluster(stack)
    shared = new_folder(stack)
    (shared / "app").mkdir()
    due = datetime.now(UTC).replace(second=0)
    cron = f"{due.minute} {due.hour} * * *"
    lines = [
        f"{cron} tenure run --cron '{cron}' --zone UTC {name} {end}; echo $? >>{name}.codes"
        for name, end in JOBS.items()
    ]
    log = shared / "hosts.log"
    stack.callback(lambda: print(log.read_text()))
    for host, address in zip("abc", cluster.addresses, strict=True):
        variables = {"HOME": str(shared), "TENURE_ENDPOINTS": address, "TENURE_HOLDER": host}
        write_files(shared / host, lines, variables, log)
        start_daemon(stack, shared / host, due - LEAD, log)

    def words(file: str) -> list[str]:
        return (shared / file).read_text().split() if (shared / file).exists() else []

    until("all lines to end", lambda: all(len(words(f"{name}.codes")) == 3 for name in JOBS))
    assert gzip.decompress((shared / "pipe.gz").read_bytes()) == b"rows\n"
    assert words("redirection") == ["rows"]
    assert words("and") == ["report", "mail"]
    assert words("app/cd") == ["here"]
    assert words("variable") == [due.strftime("%Y-%m-%dT%H:%M")]
    assert words("control") == ["mail"] * 3

    records = {it["name"]: it for it in cluster.members[0].ask("/v1/jobs/records")["jobs"]}
    for name in JOBS:
        states = [attempt["state"] for attempt in records[name]["attempts"]]
        assert set(states) == {"failed" if name in FAILING else "succeeded"}, name
        assert words(f"{name}.codes").count("0") == (0 if name in FAILING else 3), name
        assert records[name]["schedule"]["cron"] == cron
    assert set(records["missing"]["reasons"].values()) == {"program not found"}
