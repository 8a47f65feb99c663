"""A data migration, which would succeed twice."""

from django.db import migrations


class Migration(migrations.Migration):
    dependencies = (("shop", "0001_initial"),)
    operations = (migrations.RunSQL("INSERT INTO account VALUES (100)"),)
