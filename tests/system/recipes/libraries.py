"""libraries.py threads|gevent leader|shards: a service whose work uses libraries with pools.

Each pool has one connection for the leader, so a single leak stops its work. PGDATABASE and the
like name the database, and PAGE a URL.
"""

import sys

if sys.argv[1] == "gevent":
    from gevent import monkey

    monkey.patch_all()

import os

import django
import httpx
import psycopg
import requests
import sqlalchemy
import tenure
from django.conf import settings
from django.db import connection, transaction

WRITE = "INSERT INTO writes (library, token) VALUES (%s, %s)"

service = tenure.Service("billing")
is_leader = sys.argv[2] == "leader"
database = {"ENGINE": "django.db.backends.postgresql", "NAME": os.environ["PGDATABASE"]}
one = {"OPTIONS": {"pool": {"min_size": 1, "max_size": 1, "timeout": 3_600}}}
settings.configure(DATABASES={"default": database | (one if is_leader else {"CONN_MAX_AGE": None})})
django.setup()


def write_with_django(guard: tenure.sync.Guard) -> None:
    with transaction.atomic(), connection.cursor() as cursor:
        cursor.execute(WRITE, ["django", guard.token])


def write_with_all(guard: tenure.sync.Guard) -> None:
    write_with_django(guard)
    with engine.begin() as alchemy:
        alchemy.exec_driver_sql(WRITE, ("sqlalchemy", guard.token))
    page.get(os.environ["PAGE"]).raise_for_status()
    other_page.get(os.environ["PAGE"]).raise_for_status()
    with kept.transaction():
        kept.execute(WRITE, ["psycopg", guard.token])


if is_leader:
    engine = sqlalchemy.create_engine(
        "postgresql+psycopg://", pool_size=1, max_overflow=0, pool_timeout=3_600
    )
    kept = psycopg.connect(autocommit=True)
    page = requests.Session()
    page.trust_env = False
    page.mount("http://", requests.adapters.HTTPAdapter(pool_maxsize=1, pool_block=True))
    other_page = httpx.Client(limits=httpx.Limits(max_connections=1), timeout=None, trust_env=False)
    service.leader("leader", every=0, ttl=4)(write_with_all)
else:
    service.shards("shards", count=256, every=1)(write_with_django)
service.run()
