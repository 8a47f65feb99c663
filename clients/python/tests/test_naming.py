"""Names from any text."""

import json
import random
import unittest
import uuid

from rig import ROOT
from server import ServerTest

import tenure
from tenure import lease_name

VECTORS = json.loads((ROOT / "tests/conformance/names.json").read_text())
PIECES = ["", ".", "..", "/", "~", "a", "b", " ", "\n", "\0", "ä", "\u200d", "😀", "x" * 63, "-"]


def random_parts(count):
    choices = random.Random(0)

    def part():
        return "".join(choices.choices(PIECES, k=choices.randrange(4)))

    return {tuple(part() for _ in range(choices.randrange(1, 8))) for _ in range(count)}


class Mapping(unittest.TestCase):
    def test_names_match_the_vectors(self):
        for vector in VECTORS:
            self.assertEqual(lease_name(*vector["parts"]), vector["name"])

    def test_different_parts_give_different_names(self):
        cases = random_parts(20_000) | {("a/b", "c"), ("a", "b/c"), ("a", "b", "c")}
        self.assertEqual(len({lease_name(*parts) for parts in cases}), len(cases))

    def test_lone_surrogate_counts_as_the_replacement_character(self):
        self.assertEqual(lease_name("x\ud800y"), lease_name("x\ufffdy"))
        self.assertEqual(lease_name("\ud83d\ude00"), lease_name("😀"))

    def test_only_numbers_and_uuids_count_as_text(self):
        key = uuid.uuid4()
        self.assertEqual(lease_name("a", -7, key), f"a/-7/{key}")
        for wrong in (None, True, 1.0, b"a", object(), ("a",)):
            self.assertRaisesRegex(TypeError, "give a str", lease_name, "a", wrong)


class Validity(ServerTest):
    def test_cluster_accepts_every_name_unchanged(self):
        cases = [*random_parts(300), *(vector["parts"] for vector in VECTORS), ["é" * 1_000_000]]
        with tenure.sync.connect(self.server.address) as session:
            for parts in cases:
                self.assertEqual(session.get(lease_name(*parts)).name, lease_name(*parts))
