"""The Celery recipe in a program that takes a lock at import, before the worker forks."""

from celery_app import app, session

__all__ = ["app"]

with session.hold("billing/startup"):
    pass
