#!/bin/sh
# The entrypoint of a Django container. One pod at a time migrates, and then each starts its server.
#
# Usage: django_entrypoint.sh gunicorn mysite.wsgi
set -eu
tenure run billing/migrate -- python manage.py migrate --no-input
exec "$@"
