"""Bindings for JWTs and key sets in the forms that GitHub, Kubernetes, Azure and SPIRE use."""

import base64
import contextlib
import json
import time

import pytest
from cryptography.hazmat.primitives.asymmetric import padding, rsa
from cryptography.hazmat.primitives.hashes import SHA256
from rig import Member, attempt_tenure, new_folder

KEY = rsa.generate_private_key(65_537, 2_048)
MODULUS = KEY.public_key().public_numbers().n.to_bytes(256, "big")
ACCOUNT = "system:serviceaccount:prod"
#: Only a name here: the keys come from a file.
GITHUB = "https://token.actions.githubusercontent.com"


def encode(data: bytes) -> str:
    return base64.urlsafe_b64encode(data).decode().rstrip("=")


class Site:
    """A member's files. `names` has the principal of each subject, and `key` changes the JWK."""

    def __init__(self, stack: contextlib.ExitStack, names: dict[str, str], **key: str) -> None:
        folder = new_folder(stack, in_memory=True)
        jwk = {"kty": "RSA", "use": "sig", "n": encode(MODULUS), "e": "AQAB", **key}
        (folder / "keys").write_text(json.dumps({"keys": [jwk]}))
        text = 'data = "data"\n[auth]\n'
        for subject, name in names.items():
            text += f"""
                [[auth.bindings]]
                issuer = "https://issuer.invalid"
                audience = "tenure"
                subject = "{subject}"
                keys = "keys"
                role = "app"
                namespace = "prod"
                name = "{name}"
            """
        self.file = folder / "tenure.toml"
        self.file.write_text(text)
        self.member = Member(stack, folder, [f"--config={self.file}"], first_start=True)

    def restart_with(self, setting: str, after: str) -> None:
        self.member.stop()
        self.file.write_text(self.file.read_text().replace(after, f"{after}\n{setting}"))
        self.member.start()

    def check(self, code: int = 0) -> str:
        done = attempt_tenure("config", "check", self.file)
        assert done.returncode == code, done
        return done.stdout + done.stderr

    def whoami(self, subject: str, seconds: int = 600) -> str:
        """The principal's name, or the refusal."""
        now = int(time.time())
        claims = {"iss": "https://issuer.invalid", "aud": "tenure", "sub": subject}
        parts = ({"alg": "RS256"}, {**claims, "iat": now, "exp": now + seconds})
        signed = ".".join(encode(json.dumps(part).encode()) for part in parts)
        token = f"{signed}.{encode(KEY.sign(signed.encode(), padding.PKCS1v15(), SHA256()))}"
        variables = {"TENURE_ENDPOINTS": self.member.address, "TENURE_CREDENTIAL": token}
        done = attempt_tenure("whoami", "--patience=60s", env=variables)
        return done.stdout.split("\t")[0] or done.stderr


def test_exact_binding_wins_by_default(stack: contextlib.ExitStack) -> None:
    site = Site(stack, {f"{ACCOUNT}:*": "*", f"{ACCOUNT}:deploy": "exact"})
    site.member.start()
    assert site.whoami(f"{ACCOUNT}:deploy") == "exact"
    assert site.whoami(f"{ACCOUNT}:web") == "web"
    assert "warning" not in site.check()
    site.restart_with("prefer_exact_bindings = false", after="[auth]")
    assert "2 bindings match" in site.whoami(f"{ACCOUNT}:deploy")
    assert "both match" in site.check()


def test_double_star_admits_all_branches_and_nothing_else(stack: contextlib.ExitStack) -> None:
    site = Site(stack, {"repo:org/*:ref:refs/heads/**": "*"})
    assert "warning" not in site.check()
    site.member.start()
    for branch in ("main", "feature/x"):
        assert site.whoami(f"repo:org/shop:ref:refs/heads/{branch}") == "shop"
    for rest in ("pull_request", "ref:refs/tags/v1", "ref:refs/heads/", "ref:refs/heads2/a"):
        assert "0 bindings match" in site.whoami(f"repo:org/shop:{rest}")


@pytest.mark.parametrize(
    ("issuer", "subject", "remedy"),
    [
        ("https://issuer.invalid", "repo:org/shop:*", "refs/heads/**"),
        ("https://issuer.invalid", "repo:org/shop:**", "refs/heads/**"),
        (GITHUB, "repo:*/shop:ref:refs/heads/main", "your own organization"),
    ],
)
def test_binding_that_admits_strangers_is_refused(
    stack: contextlib.ExitStack, issuer: str, subject: str, remedy: str
) -> None:
    site = Site(stack, {subject: "ci"})
    site.file.write_text(site.file.read_text().replace("https://issuer.invalid", issuer))
    assert remedy in site.check(code=2)
    served = attempt_tenure("serve", f"--config={site.file}", "--listen=127.0.0.1:0")
    assert (served.returncode, remedy in served.stderr) == (2, True), served


def test_refusal_of_a_long_jwt_names_a_setting_that_works(stack: contextlib.ExitStack) -> None:
    site = Site(stack, {"vm": "vm"})
    site.member.start()
    setting = 'lifetime_max = "25h"'
    assert setting in site.whoami("vm", 86_700)
    site.restart_with(setting, after="[[auth.bindings]]")
    assert site.whoami("vm", 86_700) == "vm"


@pytest.mark.parametrize(
    "key",
    [
        {"use": "jwt-svid"},
        {"n": base64.urlsafe_b64encode(MODULUS).decode()},
        {"n": base64.b64encode(b"\0" + MODULUS).decode()},
    ],
)
def test_unusual_key_verifies(stack: contextlib.ExitStack, key: dict[str, str]) -> None:
    site = Site(stack, {"spiffe://example.org/*": "*"}, **key)
    site.check()
    site.member.start()
    assert site.whoami("spiffe://example.org/web") == "web"


@pytest.mark.parametrize("use", ["x509-svid", "enc"])
def test_key_for_another_use_is_ignored(stack: contextlib.ExitStack, use: str) -> None:
    Site(stack, {"vm": "vm"}, use=use).check(code=2)
