"""The migration gives the first release's leases their composed names.

spellings.tar.gz has the folders of three members of that release, a backup, and their answers in
expected.json. All its texts are decomposed: a namespace with settings, names, holders, a successor
and the owners of pins. Its leases are in every state, and 3,000 of them are held.
"""

import contextlib
import json
import pathlib
import random
import time
import unicodedata
from typing import Any
from urllib.parse import urlencode

import pytest
from rig import Member, Postgres, run_tenure, until

from .likeness import missing
from .member import start_member
from .stored import FIRST_RELEASE, stored_fields, unpack
from .write_data import PEERS, cluster_flags, leaseholders

pytestmark = pytest.mark.xdist_group("peer addresses")

RAISED = "migration: raised the cluster version"
RENAMED = "migration: normalized the spelling"
#: A namespace with a cooldown of an hour, and the holder of its lease `drucker`.
OFFICE, HOLDER = "b\u00fcro", "j\u00f6rg"


def composed(folder: pathlib.Path) -> Any:
    """The first release's answers, as they must be after the migration."""
    text = unicodedata.normalize("NFC", (folder / "expected.json").read_text())
    expected = json.loads(text, object_hook=stored_fields)
    expected["leases"].sort(key=lambda it: (it["namespace"], it["name"]))
    # The history keeps the holder as it was spelt.
    for lease in expected["leases"]:
        lease.get("last_end", {}).pop("holder", None)
    return expected


def all_leases(member: Member) -> list[Any]:
    page = member.ask("/v1/leases?limit=1000")
    leases: list[Any] = page["leases"]
    while page.get("next"):
        page = member.ask(f"/v1/leases?{urlencode({'limit': 1000, 'after': page['next']})}")
        leases += page["leases"]
    return leases


def assert_renamed(member: Member, expected: Any) -> None:
    assert missing(expected["leases"], all_leases(member)) == []
    assert missing(expected["namespaces"], member.ask("/v1/namespaces")) == []
    ends = member.ask(f"/v1/history?{urlencode({'namespace': OFFICE})}")["ends"]
    assert [(it["name"], it["end"]["token"]) for it in ends] == [
        (it["name"], it["end"]["token"]) for it in expected["history"]["ends"]
    ]
    assert member.ask("/v1/hello")["cluster_version"] == 14


def members_of(stack: contextlib.ExitStack, folder: pathlib.Path) -> list[Member]:
    return [Member(stack, folder, cluster_flags(folder, it), number=it) for it in PEERS]


def test_holder_continues_in_either_spelling(stack: contextlib.ExitStack) -> None:
    folder = unpack(stack, FIRST_RELEASE, "spellings")
    expected = composed(folder)
    first, second, late = members_of(stack, folder)
    first.start()
    second.start()

    # No moment of the migration may show the composed name as free.
    def refusal() -> str | None:
        claim = {"name": "caf\u00e9/999", "holder": "other"}
        status, answer = second.http("POST", "/v1/claim", claim)
        assert status != 200, answer
        return answer["error"]["code"] if status == 409 else None

    assert until("a refusal", refusal) == "held"
    late.restart()
    for member in (first, second, late):
        assert_renamed(member, expected)
    token = next(it for it in expected["leases"] if it["name"] == "drucker")["held"]["token"]
    for form in ("NFC", "NFD"):
        texts = {"namespace": unicodedata.normalize(form, OFFICE), "name": "drucker"}
        claim = texts | {
            "holder": unicodedata.normalize(form, HOLDER),
            "instance": "11",
            "seq": "1",
        }
        assert first.ask("/v1/claim", claim)["token"] == token
        first.ask("/v1/extend", texts | {"token": token, "instance": "11", "value": form})


@pytest.mark.parametrize(
    "seed", [0, *(pytest.param(it, marks=pytest.mark.search) for it in range(1, 10))]
)
def test_migration_survives_kills(stack: contextlib.ExitStack, seed: int) -> None:
    """The first kill follows the new version at once. Later ones hit random members, ever later."""
    folder = unpack(stack, FIRST_RELEASE, "spellings")
    members = members_of(stack, folder)

    def logged(text: str) -> bool:
        return any(text in member.log.read_text() for member in members)

    for member in members:
        member.start()
    until("the new version", lambda: logged(RAISED))
    chance, delay, victims = random.Random(seed), 0.02, members
    while not logged("ready for clients"):
        for member in victims:
            member.kill()
        for member in victims:
            member.start()
        until("a leader", lambda: any(member.is_leader() for member in members))
        time.sleep(chance.uniform(0, delay))
        delay, victims = 2 * delay, chance.sample(members, chance.randint(1, 3))
    assert delay > 0.02, "the migration had ended before the first kill"
    for member in members:
        assert_renamed(member, composed(folder))


def test_restored_names_stay_blocked_in_postgresql(stack: contextlib.ExitStack) -> None:
    folder = unpack(stack, FIRST_RELEASE, "spellings")
    database = Postgres(stack)
    run_tenure("restore", folder / "backup", "--store", database.url)
    member = start_member(stack, folder, ["--dev", "--store", database.url])
    member.wait_until(lambda output: RENAMED in output)
    member.wait_until_serving()
    names = [(it["namespace"], it["name"]) for it in composed(folder)["leases"]]
    assert [(it["namespace"], it["name"]) for it in all_leases(member)] == names
    assert member.http("POST", "/v1/resume-grants", {})[0] == 204
    status, refused = member.http("POST", "/v1/claim", {"name": "caf\u00e9/999", "holder": "other"})
    assert (status, refused["error"]["code"]) == (409, "cooldown")
    member.ask("/v1/claim", {"name": "new", "holder": "h"})
    until("the new grant's row alone", lambda: len(leaseholders(database)) == 1)
