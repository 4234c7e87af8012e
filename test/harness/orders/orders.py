"""The Celery application of `npm run long -- orders`. As a program, it executes the requests in its input."""

import builtins
import json
import os
import socket
import sys
import uuid
from concurrent.futures import ThreadPoolExecutor

import amqp
from celery import VERSION, Celery, chain, chord, signals
from kombu import Exchange, Queue

import warren_celery

SETUP = json.loads(os.environ["ORDERS"])
app = Celery("orders", broker=SETUP["urls"], backend=SETUP.get("backend"))
app.conf.task_default_queue = "jobs"
app.conf.task_queues = [
    Queue(name, Exchange("work", "topic"), name, queue_arguments=arguments)
    if SETUP["isQuorum"]
    else Queue(name, no_declare=True)
    for name, arguments in SETUP["queues"].items()
]
app.conf.task_publish_retry_policy = {"max_retries": 100}
warren_celery.setup(app, leases=True)
if SETUP.get("outageSeconds"):
    warren_celery.api.OUTAGE_SECONDS = SETUP["outageSeconds"]

CYCLE = []
CYCLE.append(CYCLE)
VALUES = {
    "nothing": None,
    "small": {"receipt": 17},
    "5 kB": "x" * 5_000,
    "100 kB": "x" * 100_000,
    "cyclic": CYCLE,
    "BigInt": 10**30,
    "bytes": b"\xff\x00" if VERSION >= (5, 3) else "\xff\x00",
    "Map": {(1, 2): 3},
    "Response": object(),
}
ERRORS = [name for name, one in vars(builtins).items() if isinstance(one, type) and issubclass(one, BaseException)]
ARGUMENTS = {
    "BaseExceptionGroup": ("invalid IBAN", [SystemExit()]),
    "ExceptionGroup": ("invalid IBAN", [MemoryError()]),
    "UnicodeDecodeError": ("ascii", b"\xff", 0, 1, "invalid IBAN"),
    "UnicodeEncodeError": ("ascii", "é", 0, 1, "invalid IBAN"),
    "UnicodeTranslateError": ("é", 0, 1, "invalid IBAN"),
}
SEND_SECONDS = warren_celery.attempts.SEND_SECONDS
publish = amqp.Channel._basic_publish


def publish_with_mark(channel, message, *args, **options):
    """Tells the copies of a repeated publish from a message that is delivered again."""
    message.properties["application_headers"] = {**(message.headers or {}), "mark": uuid.uuid4().hex}
    return publish(channel, message, *args, **options)


amqp.Channel._basic_publish = amqp.Channel.basic_publish = publish_with_mark


@signals.task_prerun.connect
def set_patience(kwargs, **_):
    warren_celery.attempts.SEND_SECONDS = kwargs.get("patience") or SEND_SECONDS


@app.task(name="step", bind=True, max_retries=None)
def step(self, *given, expects=None, patience=None):
    """Calls the bank, and tells it when the attempt has run to its end."""
    assert expects is None or given == (VALUES[expects],), "the step has got another value"
    with socket.create_connection(("127.0.0.1", SETUP["bank"])) as bank:
        # A task that no Celery has published has no mark.
        bank.sendall(f"{self.request.id}#{self.request.get('mark', '')} {SETUP['name']}\n".encode())
        answer = json.loads(bank.makefile().readline())
        if answer["kind"] == "retry":
            raise self.retry(
                exc=ConnectionError("the bank is down"), countdown=answer["seconds"], queue=answer.get("queue")
            )
        if answer["kind"] == "fail":
            error = answer.get("error", "ValueError")
            name = error if isinstance(error, str) else ERRORS[error % len(ERRORS)]
            raise getattr(builtins, name)(*ARGUMENTS.get(name, ["invalid IBAN"]))
        bank.sendall(b"end\n")
    if self.request.retries:
        self.update_state(state="PROGRESS", meta=VALUES[answer["value"]])
    return VALUES[answer["value"]]


def signature(id, expects=None, patience=None, **options):
    if "exchange" in options:
        options["routing_key"] = options["queue"]
    return step.signature((), {"expects": expects, "patience": patience}, immutable=not expects, task_id=id, **options)


def submit(shape, steps):
    first, *others = (signature(**one) for one in steps)
    if shape == "chord":
        others = [chord(others[:-1], others[-1])]
    (chain(first, *others) if others else first).delay()


CALLS = {
    "submit": submit,
    "revoke": lambda id, _: app.AsyncResult(id).revoke(),
    "state": lambda id: app.AsyncResult(id).state,
}


def execute(number, name, *arguments):
    try:
        answer = {"value": CALLS[name](*arguments)}
    except Exception as error:
        answer = {"error": repr(error)}
    os.write(1, f"{json.dumps([number, answer])}\n".encode())


if __name__ == "__main__":
    app.set_default()
    app.finalize()
    with ThreadPoolExecutor(4) as pool:
        for line in sys.stdin:
            pool.submit(execute, *json.loads(line))
