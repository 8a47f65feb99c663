import os
from typing import Any

wsgi_app = "billing:app"
bind = f"127.0.0.1:{os.environ.get('PORT', '8080')}"
threads = 100


def post_worker_init(worker: Any) -> None:
    from billing import service

    service.start(worker)
