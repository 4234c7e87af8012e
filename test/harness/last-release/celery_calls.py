"""A Celery application with a worker in a thread. The arguments are a function of this file, the broker and the backend."""

import os
import sys
import threading
import time

import warren_celery
from celery import Celery
from kombu import Queue
from warren_celery.api import Api, path_of

NAME, BROKER, BACKEND = sys.argv[1:]
app = Celery("shop", broker=BROKER, backend=None if BACKEND == "warren" else BACKEND)
app.conf.task_queues = [Queue("celery", no_declare=True)]
warren_celery.setup(app)
api = Api(app)
has_begun, may_end = threading.Event(), threading.Event()


@app.task(bind=True)
def pay(self, *_, failures=0, is_odd=False):
    has_begun.set()
    may_end.wait()
    if self.request.retries < failures:
        raise self.retry(exc=ValueError("the bank is down"), countdown=0, max_retries=1)
    return object() if is_odd else "paid"


def work(is_held=False):
    if not is_held:
        may_end.set()
    worker = app.WorkController(pool="solo", without_mingle=True, without_gossip=True, without_heartbeat=True)
    threading.Thread(target=worker.start, daemon=True).start()


def wait_for(result, *states):
    path = path_of("warren", "messages", api.address.vhost, result.id)
    while not any(one["state"] in states for one in api.ask("GET", path)[1]["states"]):
        time.sleep(0.05)


def run(signature, state):
    work()
    wait_for(result := signature.delay(), state)
    return result


def succeeds():
    result = run(pay.s(), "done")
    assert BACKEND == "disabled" or result.get() == "paid"


def fails():
    return run(pay.s(failures=9).set(retries=1), "failed")


def retries():
    run(pay.s(failures=1), "done")


def chains():
    run(pay.s() | pay.s(), "done")


def has_an_invalid_next_step():
    work()
    wait_for((pay.s(is_odd=True) | pay.s()).delay().parent, "failed")


def is_unknown():
    work()
    wait_for(app.send_task("loyalty"), "failed")


def is_revoked_while_it_waits():
    pay.delay().revoke()


def is_revoked_while_it_runs():
    work(is_held=True)
    result = pay.apply_async(kwargs={"failures": 9}, retries=1)
    has_begun.wait()
    result.revoke()
    may_end.set()
    wait_for(result, "failed", "cancelled")


def is_revoked_as_a_dead_letter():
    result = fails()
    while not api.ask("GET", path_of("queues", api.address.vhost, "celery.failed"))[1]["messages"]:
        time.sleep(0.05)
    result.revoke()


globals()[NAME]()
os._exit(0)
