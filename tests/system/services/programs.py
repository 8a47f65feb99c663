"""The example `service` of each language. Cargo builds Rust's beside the binary, in `examples`."""

import sys
from pathlib import Path

import pytest
from rig import ROOT, TENURE_BIN
from rig.builds import BUILDS

EXAMPLES = ROOT / "examples"
#: The source and the command of each language.
PROGRAMS = {
    "python": ("python/service.py", [sys.executable, f"{EXAMPLES}/python/service.py"]),
    "go": ("go/service/main.go", [f"{ROOT}/target/go/bin/service"]),
    "node": ("node/service.ts", ["node", f"{EXAMPLES}/node/build/service.js"]),
    "rust": ("rust/service.rs", [f"{Path(TENURE_BIN).parent}/examples/service"]),
}
LANGUAGES = [pytest.param(language, marks=BUILDS.get(language, [])) for language in PROGRAMS]
