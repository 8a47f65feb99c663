"""Three commands to a first lease over TLS, with each of the other ways to install."""

import sys

from support import CACHE, PATIENCE, Case, released, run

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


class FirstLease(Case):
    def assert_survives_a_restart(self, claim: str) -> None:
        self.sh("tenure init")
        member = self.serve(SERVE)
        token = self.sh(claim).split()[0]
        member.terminate()
        self.assertEqual(member.wait(PATIENCE), 0)
        self.serve(SERVE)
        self.sh(f". tenure/operator.env; tenure check db/primary {token} --patience 60s")

    def test_installed_program(self) -> None:
        self.assert_survives_a_restart(CLAIM)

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
