"""A service whose only credential is a token from a real API server.

Kubernetes issues no token for less than ten minutes. The members' wall clocks are that far ahead,
so that tokens expire during a test. The members are therefore the rig's, and not pods.
"""

import base64
import hmac
import json
import ssl
import time
from pathlib import Path

from rig import Member, request, run_tenure, until
from rig.overlap import reporting

from ..install.kubelet import Manifest
from ..schedule.machines import faketime
from ..services.cluster import Cluster
from ..services.faults import Service
from ..services.replicas import Replicas
from ..services.test_rotation import ROTATIONS, RUN, SURVIVAL_SECONDS, hand_over
from .case import ClusterCase
from .control_plane import ISSUER, NAMESPACE, SERVER
from .prepare import WITH_KUBERNETES

pytestmark = WITH_KUBERNETES

AHEAD_SECONDS = 600
#: The time between the expiries of two tokens.
PERIOD_SECONDS = 15
HOUR = 3600


def encode(data: bytes) -> str:
    return base64.urlsafe_b64encode(data).decode().rstrip("=")


def part(token: str, index: int) -> Manifest:
    return dict(json.loads(base64.urlsafe_b64decode(token.split(".")[index] + "==")))


def unsigned(header: Manifest, claims: Manifest) -> str:
    return ".".join(encode(json.dumps(each).encode()) for each in (header, claims))


def expiry(token: str) -> float:
    """The true time at which the token expires for the members."""
    return float(part(token, 1)["exp"] - AHEAD_SECONDS)


def replace(file: Path, token: str) -> None:
    """Replaces the file atomically, as a kubelet does."""
    new = file.with_suffix(".new")
    new.touch(0o600)
    new.write_text(token)
    new.rename(file)


class Tokens(ClusterCase):
    def setUp(self) -> None:
        super().setUp()
        for account in ("billing", "member"):
            self.api.call("POST", f"{NAMESPACE}/serviceaccounts", {"metadata": {"name": account}})
        self.renew_the_members_token()
        bindings = (
            f'[{{issuer = "{ISSUER}", audience = "tenure", keys = "{SERVER}/openid/v1/jwks",'
            f' keys_ca = "{self.api.ca}", keys_token_file = "{self.folder}/member.token",'
            ' subject = "system:serviceaccount:tenure:billing",'
            ' role = "app", namespace = "prod", name = "billing"}]'
        )
        variables = faketime() | {"FAKETIME": f"+{AHEAD_SECONDS}", "TENURE_AUTH_BINDINGS": bindings}
        self.cluster = Cluster(self.stack)
        self.cluster.kill()
        for member in self.cluster.members:
            member.variables = variables
        self.cluster.start()
        self.file = self.folder / "billing.token"
        self.token = self.new_token(HOUR)
        until("the first keys", lambda: self.statuses(self.token) == {200})

    def renew_the_members_token(self) -> None:
        replace(self.folder / "member.token", self.api.new_token("member", None, HOUR))

    def new_token(self, seconds: float) -> str:
        return self.api.new_token("billing", "tenure", AHEAD_SECONDS + round(seconds))

    def status(self, member: Member, token: str) -> int:
        tls = ssl.create_default_context(cafile=self.cluster.ca)
        tls.verify_flags &= ~ssl.VERIFY_X509_STRICT
        headers = {"authorization": f"Bearer {token}"}
        return request(member.address, "GET", "/v1/whoami", headers=headers, tls=tls)[0]

    def statuses(self, token: str) -> set[int]:
        return {self.status(member, token) for member in self.cluster.members}

    def has_stale_keys(self, member: Member) -> bool:
        return "jwt_keys_stale" in json.dumps(member.ask("/v1/status"))

    def test_service_leads_through_rotations_and_an_outage(self) -> None:
        replace(self.file, self.new_token(PERIOD_SECONDS))
        variables = self.cluster.access() | {"TENURE_TOKEN_FILE": str(self.file)}
        replicas = Replicas(self.stack, RUN, variables)
        self.service = Service(self.cluster, replicas)
        with reporting(lambda: [replicas.output(), self.cluster.logs()]):
            self.leader = self.service.settle()
            # `rotate_token` compares `waited_ms` with real time. It follows the lease clock, which
            # stands still during the grace of the cluster's new leader.
            replicas.wait(
                "a second in the queue",
                lambda: all(waiter["waited_ms"] > 1_000 for waiter in self.service.waiters()),
            )
            for _ in range(ROTATIONS - 1):
                self.rotate_token(PERIOD_SECONDS)
            # This token must outlast a restart of the API server.
            self.rotate_token(3 * PERIOD_SECONDS)
            self.rotate_signing_key()
            self.survive_an_outage()

    def assert_still_leads(self, since: float) -> None:
        self.service.replicas.wait("a whole ttl", lambda: time.time() > since + SURVIVAL_SECONDS)
        self.assertEqual(self.service.settle(), self.leader)

    def rotate_token(self, further_seconds: int) -> None:
        """Replaces the token, and waits until the old one has expired."""
        old = self.file.read_text()
        before = self.service.waiters()
        replace(self.file, self.new_token(expiry(old) - time.time() + further_seconds))
        started_at = time.time()
        self.assert_still_leads(since=expiry(old))
        self.assertEqual(self.statuses(old), {401})
        elapsed_ms = (time.time() - started_at) * 1_000
        for earlier, waiter in zip(before, self.service.waiters(), strict=True):
            self.assertEqual(waiter["holder"], earlier["holder"])
            # Waiters that lose their places can return in the same order, but their times restart.
            self.assertTrue(waiter["waited_ms"] > elapsed_ms or not waiter["exact"], waiter)

    def rotate_signing_key(self) -> None:
        self.api.add_signing_key()
        self.api.restart()
        self.renew_the_members_token()
        self.rotate_token(HOUR)
        self.assertNotEqual(part(self.file.read_text(), 0)["kid"], part(self.token, 0)["kid"])
        self.assertEqual(self.statuses(self.token), {200})

        del self.api.signing_keys[:-1]
        self.api.restart()
        for member in self.cluster.members:
            self.await_refusal(member, self.token)
        self.assert_still_leads(since=time.time())

    def await_refusal(self, member: Member, token: str) -> None:
        self.service.replicas.wait("the old key's end", lambda: self.status(member, token) == 401)

    def survive_an_outage(self) -> None:
        # No member has seen this token, so only a saved key can verify it.
        unused = self.new_token(HOUR)
        self.api.stop()
        self.addCleanup(self.api.restart)
        for member in self.cluster.members:
            member.restart()
            self.assertEqual(self.status(member, unused), 200)
            self.assert_still_leads(since=time.time())
        until("the warnings", lambda: all(map(self.has_stale_keys, self.cluster.members)))
        hand_over(self.service)

    def test_command_waits_until_its_member_has_a_new_key(self) -> None:
        self.api.add_signing_key()
        self.api.restart()
        replace(self.file, self.new_token(HOUR))
        variables = self.cluster.access(endpoints=1) | {"TENURE_TOKEN_FILE": str(self.file)}
        run_tenure("run", "billing", "--patience=60s", "--", "true", env=variables)

    def sign(self, text: str, key: Path) -> str:
        self.sh(f"printf %s {text} | openssl dgst -sha256 -sign {key} -out signature")
        return f"{text}.{encode((self.folder / 'signature').read_bytes())}"

    def test_wrong_tokens_are_refused(self) -> None:
        header = part(self.token, 0)
        claims = part(self.token, 1)
        key = self.api.signing_keys[-1]
        # The control: a token from `sign` is refused only for its one change.
        self.assertEqual(self.statuses(self.sign(unsigned(header, claims), key)), {200})

        self.sh(f"openssl genrsa -out other.key 2048; openssl pkey -in {key} -pubout -out public")
        symmetric = unsigned(header | {"alg": "HS256"}, claims)
        mac = hmac.digest((self.folder / "public").read_bytes(), symmetric.encode(), "sha256")
        prolonged = unsigned(header, claims | {"exp": claims["exp"] + 1})
        tokens = {
            "audience": self.api.new_token("billing", "other", HOUR),
            "the API server's audience": self.api.new_token("billing", None, HOUR),
            "subject": self.api.new_token("member", "tenure", HOUR),
            "lifetime": self.new_token(48 * HOUR),
            "issuer": self.sign(unsigned(header, claims | {"iss": "other"}), key),
            "no algorithm": unsigned(header | {"alg": "none"}, claims) + ".",
            "symmetric algorithm": f"{symmetric}.{encode(mac)}",
            "another key's algorithm": self.sign(unsigned(header | {"alg": "ES256"}, claims), key),
            "another key's signature": self.sign(unsigned(header, claims), Path("other.key")),
            "another token's signature": f"{prolonged}.{self.token.split('.')[2]}",
        }
        for mistake, token in tokens.items():
            with self.subTest(mistake):
                self.assertEqual(self.statuses(token), {401})
        self.assertEqual(self.statuses(self.token), {200})
