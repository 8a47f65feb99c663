"""The Celery recipe in a program that takes a lock at import, before the worker forks."""

from celery_app import app, service

__all__ = ["app"]

with service.lock("startup", timeout=60):
    pass
