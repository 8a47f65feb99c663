"""Django has no lifespan, so its module for ASGI starts the service."""

import on_django
import shop

app = on_django.asgi
shop.service.start()
