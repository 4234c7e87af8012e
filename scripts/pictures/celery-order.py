"""Runs one order in a Celery worker: a chain with a retry, a chord, and a last task that fails once.

The arguments are the URLs of the broker and of its HTTP API. The program prints the id of the last
task when that has failed, and ends when it has been sent back and has succeeded.
"""

import sys
import time

from celery import Celery, chord
from celery.contrib.testing.worker import start_worker
from kombu import Queue

import warren_celery

app = Celery("shop", broker=sys.argv[1], backend=f"warren_celery:Results+{sys.argv[2]}")
app.conf.task_default_queue = "jobs"
app.conf.task_queues = [Queue(name, no_declare=True, exchange="", routing_key=name) for name in ("jobs", "mails")]
app.conf.task_routes = {"shop.send_receipt": {"queue": "mails"}}
warren_celery.setup(app)
receipts = []


@app.task(name="shop.charge", bind=True, autoretry_for=(ConnectionError,), default_retry_delay=0.2)
def charge(self, order):
    if self.request.retries == 0:
        raise ConnectionError("the bank is down")


@app.task(name="shop.pack")
def pack(order, item):
    time.sleep(0.2)


@app.task(name="shop.ship")
def ship(order):
    pass


@app.task(name="shop.send_receipt")
def send_receipt(order):
    receipts.append(order)
    if len(receipts) == 1:
        raise ValueError("the mailbox is full")


with start_worker(app, perform_ping_check=False):
    packed = chord([pack.si(4704, "lamp"), pack.si(4704, "desk")], ship.si(4704))
    last = (charge.si(4704) | packed | send_receipt.si(4704)).delay()
    last.get(timeout=60, propagate=False)
    print(last.id, flush=True)
    while not app.AsyncResult(last.id).successful():
        time.sleep(0.1)
