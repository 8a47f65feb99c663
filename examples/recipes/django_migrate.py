"""Django's `migrate` under a lease, for an image without the `tenure` command.

Copy this file to APP/management/commands/locked_migrate.py.
Usage: python manage.py locked_migrate --no-input
"""

import os
import signal
from typing import Any

import tenure.sync
from django.core.management.commands import migrate


class Command(migrate.Command):
    def handle(self, *args: Any, **options: Any) -> None:
        with tenure.sync.open() as session, session.hold("billing/migrate") as guard:
            # Before a loss, end the command as Ctrl-C does. psycopg then cancels its statement.
            signal.signal(signal.SIGUSR1, signal.default_int_handler)
            guard.on_stop(lambda: os.kill(os.getpid(), signal.SIGUSR1))
            # Django reads the applied migrations in `handle`, so it sees those of earlier holders.
            super().handle(*args, **options)
