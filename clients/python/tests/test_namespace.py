"""A session chooses its namespace as the `tenure` command does."""

import os
from unittest import mock

from rig import attempt_tenure
from server import ServerTest

import tenure


class Namespaces(ServerTest):
    def connect(self, variable: str, namespace: str | None = None) -> tenure.sync.Session:
        with mock.patch.dict(os.environ, TENURE_NAMESPACE=variable):
            return self.enterContext(tenure.sync.connect(self.server.address, namespace=namespace))

    def test_every_call_follows_the_variable(self) -> None:
        session, name = self.connect("prod"), self.name
        session.claim(name, holder="other", namespace="default", ttl=600)
        events = session.watch(name=name)
        guard = session.hold(name, holder="h", ttl=600)
        self.assertEqual((guard.namespace, next(events).namespace), ("prod", "prod"))
        self.assertEqual(session.get(name).namespace, "prod")
        self.assertEqual(session.check(name, guard.token).holder, "h")
        self.assertEqual([lease.namespace for lease in session.list(prefix=name)], ["prod"])
        self.assertEqual(session.count(prefix=name), 1)
        self.assertEqual(session.count(prefix=name, namespace=None), 2)
        self.assertEqual(self.connect("default").count(prefix=name), 2)
        session.revoke(name, guard.token, now=True)
        session.wait(name, timeout=30)
        self.assertEqual([entry.end.token for entry in session.history(name)], [guard.token])
        for taken in (
            session.claim(f"{name}/claim", holder="h"),
            session.once_for(f"{name}/once", "1", holder="h"),
            *session.hold_all([f"{name}/a", f"{name}/b"], holder="h").values(),
            *session.claim_all([f"{name}/c", f"{name}/d"], holder="h").values(),
        ):
            self.assertEqual(taken.namespace, "prod")

    def test_explicit_namespace_wins(self) -> None:
        for variable in ("prod", ""):
            session = self.connect(variable, namespace="default")
            self.assertEqual(session.get(self.name).namespace, "default")
            self.assertEqual(session.get(self.name, namespace="other").namespace, "other")

    def test_session_and_command_reject_the_same_values(self) -> None:
        valid = ("a b", "a.b/..c", "\u00e9" * 32)
        invalid = ("", " a", "a\u00a0", "a\nb", "a\u200bb", "a/..", "\u00e9" * 33, "\udcff")
        words = ["count", "--endpoints", self.server.address, "--patience", "60s"]
        for value in valid + invalid:
            result = attempt_tenure(*words, env={"TENURE_NAMESPACE": value})
            self.assertEqual(result.returncode, 0 if value in valid else 2, result.stderr)
        for value in valid:
            self.assertEqual(self.connect(value).get(self.name).namespace, value)
        for value in invalid:
            self.assertRaisesRegex(ValueError, "^TENURE_NAMESPACE", self.connect, value)
