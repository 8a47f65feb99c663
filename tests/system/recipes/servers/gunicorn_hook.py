from typing import Any


def post_worker_init(worker: Any) -> None:
    from shop import service

    service.start(worker)
