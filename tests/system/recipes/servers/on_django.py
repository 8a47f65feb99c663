"""The settings, the views, the WSGI application and `manage.py` in one file."""

import shop
from django.conf import settings
from django.core.asgi import get_asgi_application
from django.core.management import execute_from_command_line
from django.core.wsgi import get_wsgi_application
from django.http import HttpRequest, HttpResponse
from django.urls import path


def healthz(_: HttpRequest) -> HttpResponse:
    return HttpResponse(status=200 if shop.service.health().healthy else 503)


def charge(_: HttpRequest, account: str, timeout: int) -> HttpResponse:
    return HttpResponse(status=shop.charge(account, timeout))


settings.configure(
    ALLOWED_HOSTS=["*"],
    ROOT_URLCONF=__name__,
    INSTALLED_APPS=["django.contrib.contenttypes"],
    DATABASES={"default": {"ENGINE": "django.db.backends.sqlite3", "NAME": "db.sqlite3"}},
)
urlpatterns = [path("healthz", healthz), path("charge/<account>/<int:timeout>", charge)]
shop.declare_blocking_work()
app = get_wsgi_application()
asgi = get_asgi_application()

if __name__ == "__main__":
    execute_from_command_line()
