"""Django's `migrate` under a lease, for an image without the `tenure` command.

Copy this file to APP/management/commands/locked_migrate.py.
Usage: python manage.py locked_migrate --no-input
"""

from typing import Any

import tenure.sync
from django.core.management.commands import migrate


class Command(migrate.Command):
    def handle(self, *args: Any, **options: Any) -> None:
        handle = super().handle
        with tenure.sync.open() as session, session.hold("billing/migrate") as guard:
            # Django reads the applied migrations in `handle`, so it sees those of earlier holders.
            guard.run(lambda: handle(*args, **options))
