"""The incident of job-incident.ts with Celery. It runs until it is killed.

The arguments are the URLs of the broker and of its HTTP API, and the address of the mails that fail.
"""

import sys
import threading

from celery import Celery
from celery.contrib.testing.worker import start_worker
from kombu import Queue

import warren_celery

HOUR = 3600
app = Celery("shop", broker=sys.argv[1], backend=f"warren_celery:Results+{sys.argv[2]}")
app.conf.task_default_queue = "payouts"
app.conf.task_queues = [
    Queue(name, no_declare=True, exchange="", routing_key=name) for name in ("payouts", "mails", "reports")
]
warren_celery.setup(app)


@app.task(name="pay_out", bind=True, autoretry_for=(ConnectionError,), default_retry_delay=HOUR)
def pay_out(self, merchant, cents):
    if self.request.retries == 0:
        raise ConnectionError("the bank did not answer within 30 s")


@app.task(name="send_mail", queue="mails")
def deliver_mail(to, number):
    if to == sys.argv[3]:
        raise ValueError(f"no such mailbox: {to}")
    if number < 12:
        raise OSError(f"request failed with status code {503 if number < 9 else 502}")
    return f"sent to {to}"


@app.task(name="render", queue="reports")
def render(month):
    threading.Event().wait()


for i in range(40):
    pay_out.apply_async([4700 + i, 12500 + 310 * i], task_id=f"payout-{i}")
for i in range(60):
    deliver_mail.apply_async([sys.argv[3] if i >= 57 else f"customer-{i}@example.com", i], task_id=f"mail-{i}")
for i in (0, 3, 4, 5, 6):
    render.apply_async([i + 1], task_id=f"report-{i}", countdown=i * HOUR or None)
with start_worker(app, pool="threads", concurrency=2, perform_ping_check=False, loglevel="CRITICAL"):
    threading.Event().wait()
