"""The application of `celery-faults.ts`. As a program, it publishes an order for each line of its input."""

import json
import os
import random
import socket
import sys
import time
from contextlib import suppress
from itertools import count

from amqp.exceptions import MessageNacked
from celery import Celery, chord
from celery.exceptions import TimeoutError
from kombu.exceptions import OperationalError

import warren_celery

app = Celery("one_line", broker=os.environ["BROKER"])
app.conf.task_default_queue = os.environ["QUEUE"]
warren_celery.setup(app)

PAUSE_SECONDS = 0.08
FINISH_SECONDS = 300


@app.task(name="pay", bind=True)
def pay(self, payment, seconds, way="plain"):
    payment += ".2" * self.request.retries
    with socket.create_connection(("127.0.0.1", int(os.environ["BANK"]))) as bank:
        bank.sendall(f"{payment} {self.request.hostname}\n".encode())
        bank.makefile().readline()
        time.sleep(seconds)
        bank.sendall(b"end\n")
    if way == "retry" and not self.request.retries:
        raise self.retry(countdown=1)
    if way == "replace":
        return self.replace(pay.si(f"{payment}.2", 0))
    return payment


def order(name, seconds, way):
    """Returns the signature, and its payments. The last of them is its result."""
    first, second = pay.si(name, seconds, way), pay.si(f"{name}.2", 0)
    if way == "chord":
        parts = [f"{name}.{part}" for part in "abc"]
        return first | chord([pay.si(one, seconds / 2) for one in parts], second), [name, *parts, f"{name}.2"]
    return first | second if way == "chain" else first, [name] if way == "plain" else [name, f"{name}.2"]


def publish(longest_seconds):
    """An order for which `delay()` raises may be stored or not, so the next try is another order."""
    names, orders = map("order-{}".format, count()), []
    for line in sys.stdin:
        # Short tasks are more frequent than long ones.
        seconds, before = longest_seconds * random.random() ** 4, len(orders)
        while len(orders) == before:
            time.sleep(PAUSE_SECONDS)
            signature, payments = order(next(names), seconds, line.strip())
            with suppress(OperationalError, MessageNacked):
                orders.append((signature.delay(), payments))
    return orders


def has_result(result, expected, end):
    while time.monotonic() < end:
        with suppress(warren_celery.Unavailable):
            return result.get(timeout=max(1, end - time.monotonic()), propagate=False) == expected
    return False


if __name__ == "__main__":
    random.seed(sys.argv[2])
    orders, wrong = publish(int(sys.argv[1]) / 1000), 0
    end = time.monotonic() + FINISH_SECONDS
    for result, payments in orders:
        try:
            wrong += not has_result(result, payments[-1], max(end, time.monotonic() + 1))
        except TimeoutError:
            wrong += 1
    print(json.dumps({"payments": [one for _, payments in orders for one in payments], "wrong": wrong}))
