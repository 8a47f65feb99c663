"""Three commands to a first lease over TLS, with each of the other ways to install."""

import sys
from concurrent.futures import ThreadPoolExecutor

from .prepare import WITH_RELEASE
from .support import CACHE, Case, released, run

pytestmark = WITH_RELEASE

SERVE = "tenure serve --config tenure/tenure.toml"
CLAIM = (
    "tenure claim db/primary --holder me --ttl 1h --endpoints https://localhost:7400"
    " --ca tenure/ca/client.crt --token-file tenure/operator/admin.token"
)
PYTHON_CLAIM = """
import asyncio, os, tenure

async def main():
    async with tenure.connect(os.environ["TENURE_ENDPOINTS"]) as session:
        guard = await session.claim("db/primary", holder="me", ttl=3600)
        print(guard.token, flush=True)
        os._exit(0)  # A normal exit would release the lease.

asyncio.run(main())
"""


class FirstLeaseCase(Case):
    def assert_survives_a_restart(self, claim: str) -> None:
        self.sh("tenure init")
        member = self.serve(SERVE)
        token = self.sh(claim).split()[0]
        self.assertEqual(member.stop(), 0)
        self.serve(SERVE)
        self.sh(f". tenure/operator.env; tenure check db/primary {token} --patience 60s")


class FirstLease(FirstLeaseCase):
    def test_installed_program(self) -> None:
        self.assert_survives_a_restart(CLAIM)

    def test_first_token_is_not_refused_during_a_slow_start(self) -> None:
        self.sh("tenure init")
        # Only the main thread is slow. It pauses whenever it has woken another thread.
        delay = "strace -D -o /dev/null -e trace=futex,write -e inject=futex,write:delay_exit=400ms"
        # curl repeats the request after a 503, but not after a 401.
        request = (
            "curl --fail --retry 60 --retry-delay 1 --retry-connrefused --cacert tenure/ca/client.crt"
            ' --oauth2-bearer "$(cat tenure/operator/admin.token)" https://localhost:7400/v1/hello'
        )
        with ThreadPoolExecutor() as client:
            response = client.submit(self.sh, request)
            self.serve(f"{delay} {SERVE}")
        self.assertIn('"cluster"', response.result())

    def test_archive(self) -> None:
        self.sh("rm bin/tenure")
        run("tar", "-xf", released("*-linux.tar.gz"), "--strip-components=1", "-C", self.folder)
        self.sh("ls share/man/man1/tenure-claim.1 lib/systemd/system/tenure.service")
        self.assert_survives_a_restart(CLAIM)

    def test_python_wheel(self) -> None:
        (self.folder / "claim.py").write_text(PYTHON_CLAIM)
        python = f"PYTHONPATH='{CACHE}/wheel' '{sys.executable}' -S"
        self.assert_survives_a_restart(f". tenure/operator.env; {python} claim.py")

    def test_server_wheel(self) -> None:
        self.sh("rm bin/tenure")
        wheel = released("tenure_server-*.whl")
        self.sh(f"'{sys.executable}' -m pip install --no-index --target . '{wheel}' --upgrade")
        self.assert_survives_a_restart(CLAIM)

    def test_server_npm_package(self) -> None:
        self.sh(f"rm bin/tenure; tar -xf '{released('tenure-server-*.tgz')}'")
        self.sh("ln -s ../package/bin/tenure bin")
        self.assert_survives_a_restart(CLAIM)
