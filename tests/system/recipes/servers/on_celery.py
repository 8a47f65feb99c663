import shop
from celery import Celery
from celery.signals import worker_ready

app = Celery()
shop.declare_blocking_work()


@worker_ready.connect
def start(**_: object) -> None:
    shop.service.start()


@app.task
def charge(account: str, timeout: int) -> int:
    return shop.charge(account, timeout)
