"""Starts a server that requires a token, and runs schemathesis against it."""

import hashlib
import os
import re
import secrets
import socket
import subprocess
import sys
import tempfile
import time
from pathlib import Path

import requests

HERE = Path(__file__).resolve().parent
DOCUMENT = HERE.parents[1] / "docs/openapi.json"
START_SECONDS = 120


def crc32c(data: bytes) -> int:
    crc = 0xFFFFFFFF
    for byte in data:
        crc ^= byte
        for _ in range(8):
            crc = (crc >> 1) ^ (0x82F63B78 * (crc & 1))
    return crc ^ 0xFFFFFFFF


def configure(folder: Path, token_id: str) -> str:
    """Writes tenure.toml, and returns the operator's token."""
    secret = secrets.token_bytes(32)
    (folder / "tenure.toml").write_text(
        'data = "data"\nlisten = "127.0.0.1:0"\nallow_volatile_data = true\n'
        f'auth.first_token = "{token_id}-{hashlib.sha256(secret).hexdigest()}-admin"\n'
    )
    body = f"{token_id}-{secret.hex()}"
    return f"tenure-token-{body}-{crc32c(body.encode()):08x}"


def wait_for_url(server: subprocess.Popen[bytes], log: Path, http: requests.Session) -> str:
    """Returns the server's URL once it accepts the token."""
    deadline = time.monotonic() + START_SECONDS
    while server.poll() is None and time.monotonic() < deadline:
        found = re.search(r"listening on \S*?(127\.0\.0\.1:\d+)\s", log.read_text())
        if found and http.get(f"http://{found[1]}/v1/count", timeout=START_SECONDS).ok:
            return f"http://{found[1]}"
        time.sleep(0.1)
    sys.exit(f"the server did not start:\n{log.read_text()}")


def fuzz(folder: Path, url: str, headers: list[str], token_id: str) -> int:
    """Runs schemathesis, and returns its exit code."""
    with socket.socket() as peer:
        # The port is reserved, and refuses connections.
        peer.bind(("127.0.0.1", 0))
        hooks = {
            "PYTHONPATH": str(HERE),
            "SCHEMATHESIS_HOOKS": "hooks",
            "PEER_ADDRESS": f"127.0.0.1:{peer.getsockname()[1]}",
            "OWN_TOKEN_ID": token_id,
        }
        command = [
            str(Path(sys.executable).with_name("schemathesis")),
            f"--config-file={HERE / 'schemathesis.toml'}",
            "run",
            str(DOCUMENT),
            f"--url={url}",
            "--checks=all",
            *(f"--header={header}" for header in headers),
            *sys.argv[1:],
        ]
        return subprocess.call(command, cwd=folder, env=os.environ | hooks)


def main(folder: Path) -> int:
    os.environ["no_proxy"] = "127.0.0.1"
    token_id, log, http = secrets.token_hex(8), folder / "log", requests.Session()
    bearer = http.headers["Authorization"] = f"Bearer {configure(folder, token_id)}"
    command = [os.environ["TENURE_BIN"], "serve", "--config", "tenure.toml"]
    with log.open("wb") as output:
        server = subprocess.Popen(command, cwd=folder, stdout=output, stderr=output, env={})
    try:
        url = wait_for_url(server, log, http)
        cluster = http.get(f"{url}/v1/hello", timeout=START_SECONDS).json()["cluster"]
        code = fuzz(
            folder, url, [f"Authorization: {bearer}", f"Tenure-Cluster: {cluster}"], token_id
        )
        # 503 passes the checks, so make sure that the server still serves.
        if (
            "panicked" in log.read_text()
            or not http.get(f"{url}/v1/count", timeout=START_SECONDS).ok
        ):
            sys.exit(f"the server failed:\n{log.read_text()}")
        return code
    finally:
        server.kill()
        server.wait()


if __name__ == "__main__":
    with tempfile.TemporaryDirectory() as name:
        sys.exit(main(Path(name)))
