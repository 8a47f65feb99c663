"""This suite tests a real release, so `./test` leaves it out: see docs/internals/releasing.md."""

import os

collect_ignore_glob = [] if os.environ.get("ALL_PLATFORMS_FOLDER") else ["test_*.py"]
