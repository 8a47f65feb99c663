"""`tenure.sync` under gevent, on a system without `poll`."""

from gevent import monkey

monkey.patch_all()

import tenure

with tenure.sync.connect() as session, session.hold("green") as guard:
    session.check("green", guard.token)
