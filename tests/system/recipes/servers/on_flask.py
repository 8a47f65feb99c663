import os

import shop
from flask import Flask

app = Flask(__name__)
shop.declare_blocking_work()
if "STARTS_AT_IMPORT" in os.environ:
    shop.service.start()


@app.get("/healthz")
def healthz() -> tuple[str, int]:
    health = shop.service.health()
    return f"{health.reason} in {os.getpid()}", 200 if health.healthy else 503


@app.post("/charge/<account>/<int:timeout>")
def charge(account: str, timeout: int) -> tuple[str, int]:
    return "", shop.charge(account, timeout)
