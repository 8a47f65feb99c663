"""New endpoints in an access file must pass the checks of a session's start."""

import json
from pathlib import Path

import pytest

from tenure.configuration import access, settings
from tenure.configuration.endpoints import FileEndpoints
from tenure.configuration.files import File

TOKEN = "tenure-token-abc"


@pytest.mark.parametrize(
    ("first", "second"),
    [
        ("https://localhost:1", "localhost:2"),
        ("localhost:1", "https://localhost:2"),
        ("localhost:1", "remote.invalid:2"),
    ],
)
def test_unsafe_endpoints_are_rejected(tmp_path: Path, first: str, second: str) -> None:
    path = tmp_path / "access.json"
    path.touch(0o600)
    path.write_text(json.dumps({"endpoints": [second], "token": TOKEN}))
    earlier = access.AccessFile(File(str(path), access.VARIABLE), [first], None, None, TOKEN)
    endpoints = settings.following_file([first], TOKEN, earlier)
    assert isinstance(endpoints, FileEndpoints)
    with pytest.raises(ValueError, match="TLS"):
        endpoints.read_again()
