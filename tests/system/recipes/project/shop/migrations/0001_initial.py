"""Waits for the test's advisory lock, so that all pods have started before any has finished."""

from django.db import migrations


class Migration(migrations.Migration):
    operations = (
        migrations.RunSQL("SELECT pg_advisory_xact_lock_shared(1)"),
        # A sequence also counts the runs that are rolled back.
        migrations.RunSQL("SELECT nextval('schema_runs')"),
        migrations.RunSQL("CREATE TABLE account (balance integer)"),
    )
