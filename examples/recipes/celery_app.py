"""A Celery app with one beat in the fleet, and a task that never overlaps with itself.

Usage, on every machine, with CELERY_BROKER_URL and TENURE_ENDPOINTS set:
    tenure run --standby billing/beat -- celery --app celery_app beat
    celery --app celery_app worker
"""

import time

import tenure
from celery import Celery
from celery.utils.log import get_task_logger

app = Celery("billing")
app.conf.beat_schedule = {"invoices": {"task": "celery_app.send_invoices", "schedule": 2}}
# The default scheduler saves the last runs in a local file. A machine that leads again would take
# the runs of the other machines as missed, and repeat them.
app.conf.beat_scheduler = "celery.beat:Scheduler"

log = get_task_logger(__name__)
service = tenure.Service("billing")


@app.task
def send_invoices() -> None:
    with service.lock("invoices", timeout=60) as guard:
        log.info("begins with token %d", guard.token)
        for _ in range(5):
            guard.ensure_held()
            time.sleep(0.1)  # Send one invoice.
        log.info("ends with token %d", guard.token)
