"""`tenure.sync` under real gevent, with TLS and a host name."""

import contextlib
import unittest

from server import HERE, Server, run_program, without_loss

import tenure


class Gevent(unittest.TestCase):
    def test_greenlets_take_turns_and_are_cancelled(self) -> None:
        server = Server(self.enterContext(contextlib.ExitStack()), secured=True)
        endpoint = f"https://{server.address}".replace("127.0.0.1", "localhost")
        files = [
            server.path(one)
            for one in ("ca/client.crt", "operator/admin.crt", "operator/admin.key")
        ]
        variables = dict(zip(("TENURE_CA", "TENURE_CERT", "TENURE_KEY"), files, strict=True))
        session = self.enterContext(tenure.sync.connect(endpoint, tls=tenure.tls.context(*files)))
        for order in ("early", "late"):
            with self.subTest(order):
                code, output = run_program(
                    HERE / "greenlets.py", order, TENURE_ENDPOINTS=endpoint, **variables
                )
                self.assertEqual(
                    (code, without_loss(output)),
                    (143, "turns 5\nloop None\nrun LeaseLost True\ncleanup True\n"),
                )
                self.assertEqual(session.count(namespace=order), 0)
