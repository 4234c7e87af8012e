"""Runs some tasks of a shop in a Celery worker, for the picture of a history. The argument is the URL of the broker."""

import sys
import time

from celery import Celery
from celery.contrib.testing.worker import start_worker
from kombu import Queue

import warren_celery

app = Celery("shop", broker=sys.argv[1], backend=f"warren_celery:Results+{sys.argv[2]}")
app.conf.task_default_queue = "jobs"
app.conf.task_queues = [Queue("jobs", no_declare=True)]
warren_celery.setup(app)


@app.task(name="shop.charge")
def charge(order, currency):
    time.sleep(0.2)
    if order == 266:
        raise ValueError("card expired")
    return {"paid": order % 7 * 12.5 + 9.9}


@app.task(name="shop.render_invoice")
def render_invoice(order):
    time.sleep(0.4)
    return f"invoices/{order}.pdf"


@app.task(name="shop.send_receipt")
def send_receipt(address):
    time.sleep(0.1)
    return "sent"


with start_worker(app, perform_ping_check=False):
    for order in range(262, 268):
        payment = charge.delay(order, currency="EUR")
        payment.get(timeout=30, propagate=False)
        if payment.successful():
            render_invoice.delay(order).get(timeout=30)
            send_receipt.delay(f"customer{order}@example.com").get(timeout=30)
