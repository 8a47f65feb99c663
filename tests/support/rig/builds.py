"""The markers for a test that needs the drivers or examples of a language. Cargo builds Rust's."""

from functools import partial

import pytest

from .environment import ROOT, run

BUILDS = {
    language: [pytest.mark.prepare(call=partial(run, ROOT / "clients" / language / "run", "build"))]
    for language in ("go", "node")
}
