"""Compares the tables of calls in the docs with the clients' sources and with the tests."""

import re
from collections.abc import Iterator

from rig import ROOT

from .capabilities.names import CONTRACT, LACKING, SOURCES, Table, gaps, read_table
from .capabilities.trial import TESTS

KITS = ROOT / "docs/reference/test-kits.md"
#: The type at the start of a call's name.
TYPE = re.compile(r"^\w+")


def faults_of(table: Table) -> Iterator[str]:
    tested = {test.row for test in TESTS}
    yield from gaps(table)
    yield from (f'the row "{title}" has no test' for title in table.keys() - tested)
    yield from (f'the tests of "{title}" have no row' for title in tested - table.keys())


def spoiled(table: Table) -> Iterator[tuple[str, Table]]:
    """Copies of the table with one planted fault each."""
    yield "a row without a test", table | {"teleport": table["lock"]}
    yield "a test without a row", {title: row for title, row in table.items() if title != "lock"}
    yield "a call that all clients lack", table | {"lock": [LACKING] * len(SOURCES)}
    for column, language in enumerate(SOURCES):
        # Such as `Client.Lock`, and `Lease.Held`.
        lock, held = table["lock"][column].strip("`"), table["is held"][column].strip("`")
        for fault, cell in {
            "an empty cell": "",
            "a misspelled call": f"`{lock}x`",
            "a call of another type": f"`{re.sub(TYPE, re.findall(TYPE, lock)[0], held)}`",
            "an unknown option": f"`{lock}(teleport)`",
        }.items():
            cells = [*table["lock"][:column], cell, *table["lock"][column + 1 :]]
            yield f"{fault} for {language}", table | {"lock": cells}


def test_contract_names_real_calls_and_tested_rows() -> None:
    assert list(faults_of(read_table(CONTRACT.read_text()))) == []


def test_kits_name_real_calls() -> None:
    assert list(gaps(read_table(KITS.read_text()))) == []


def test_spoiled_tables_are_caught() -> None:
    copies = spoiled(read_table(CONTRACT.read_text()))
    assert [fault for fault, copy in copies if not any(faults_of(copy))] == []
