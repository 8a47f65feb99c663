"""A test written with the Python test kit of release ead7e687. Never change it."""

import os
import unittest

import tenure.sync
from tenure.testing import Server

TTL = 120
# The environment names another cluster, and the kit replaces that.
session = tenure.sync.open()

with Server() as own:
    assert own.namespace == "default"
    with session:
        guard = session.hold("a", ttl=TTL)
        own.lose("a")
        assert guard.lost()

    os.environ["TENURE_TEST_SERVER"] = own.endpoint
    with Server() as shared:
        assert shared.namespace != own.namespace
        unittest.TestCase().assertRaises(RuntimeError, shared.stop)
        guard = shared.session.hold("a", ttl=TTL)
        own.lose("a", namespace=shared.namespace)
        assert guard.lost()
print("passed")
