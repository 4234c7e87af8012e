"""The application of the tests. Workers get its settings from the environment."""

import asyncio
import builtins
import json
import os
import signal
import time
from functools import partial
from pathlib import Path
from types import MappingProxyType, SimpleNamespace

from billiard.connection import Connection
from celery import Celery, Task, group, signals
from celery.concurrency import solo
from celery.exceptions import Reject
from celery.worker.request import Request
from kombu import Queue

import warren_celery

TOKEN = "s3cr3t"


def note(file, line):
    with open(file, "a") as log:
        log.write(f"{line}\n")


def lines(file):
    return Path(file).read_text().splitlines() if Path(file).exists() else []


def wait_for(file):
    while not Path(file).exists():
        time.sleep(0.02)


def wait_when_ready(file, sender, **_):
    """Makes the worker wait for a file just before its loop first reads. Sets the prefetch and logs ahead of it."""
    sender.qos.update()
    note(f"{file}.log", "almost ready.")
    wait_for(file)


def die_after_first_poll(file, sender, **_):
    if sender == "celery.chord_unlock" and not lines(file):
        note(file, "died")
        os.kill(os.getpid(), signal.SIGKILL)


def pause_in_next_outcome(file):
    """This process of the prefork pool writes half of its outcome, and the rest when a second file exists."""
    send = Connection._send

    def send_halves(pipe, data):
        Connection._send = send
        send(pipe, data[: len(data) // 2])
        note(f"{file}.half", "written")
        wait_for(f"{file}.go")
        send(pipe, data[len(data) // 2 :])

    Connection._send = send_halves


class OwnPool(solo.TaskPool):
    """The package has no leases for a pool that it does not know."""


class Careless(Task):
    def __call__(self, *args, **kwargs):
        return super().__call__(*args, **kwargs)

    def on_success(self, *_):
        raise OSError("the metrics are down")


class Forgetful(Request):
    def acknowledge(self):
        if "is forgotten" in self.args:
            raise OSError("the metrics are down")
        super().acknowledge()


class Unspeakable(Exception):
    """It has no text, and its pickle cannot be loaded."""

    def __init__(self, *, code):
        self.code = code

    def __str__(self):
        raise ValueError("no text")


class Refusal(Exception):
    def __init__(self, *, code):
        super().__init__(f"refused with {code}")


class HttpError(OSError):
    """As in HTTP clients, its text has only the status, and its arguments have the request."""

    def __init__(self, status, request):
        self.args, self.status, self.request = (status, request), status, request

    def __str__(self):
        return f"status {self.status}"


class NamedOnly(HttpError):
    """Its pickle cannot be loaded, but that of its base class `OSError` can."""

    def __init__(self, *, request):
        super().__init__(401, request)

    def __str__(self):
        return "status 401"


def error_with_token(kind):
    request = {"headers": {"Authorization": f"Bearer {TOKEN}"}}
    as_attribute = ValueError("status 401")
    as_attribute.request = request
    return {
        "attribute": as_attribute,
        "dictionary": HttpError(401, request),
        "object": HttpError(401, SimpleNamespace(**request)),
        "no pickle": HttpError(401, MappingProxyType(request)),
        "base class": NamedOnly(request=request),
        "wrapped": RuntimeError(HttpError(401, request)),
    }[kind]


def error_named(name):
    if name.endswith("Group"):
        return getattr(builtins, name)("both", [MemoryError() if name == "ExceptionGroup" else SystemExit()])
    if name.startswith("Unicode") and name[7:] not in ("Error", "Warning"):
        text = b"\xff" if "Decode" in name else "é"
        return getattr(builtins, name)(*(() if "Translate" in name else ["ascii"]), text, 0, 1, "odd")
    own = {
        "CancelledError": asyncio.CancelledError(),
        "Unspeakable": Unspeakable(code=1),
        "Reject": Reject(Refusal(code=1)),
    }
    return own[name] if name in own else getattr(builtins, name)("odd")


def make_app(settings):
    """Builds the test application. Besides Celery's settings, it takes switches of the tests, such as `leases`."""
    app = Celery("shop", set_as_current=False)
    queues = [
        Queue(name, no_declare=True) for name in settings.get("queues", [settings.get("task_default_queue", "celery")])
    ]
    if "send_seconds" in settings:
        warren_celery.attempts.SEND_SECONDS = settings["send_seconds"]
    if "outage_seconds" in settings:
        warren_celery.attempts.OUTAGE_SECONDS = settings["outage_seconds"]
    if "api_seconds" in settings:
        warren_celery.api.OUTAGE_SECONDS = settings["api_seconds"]
    if "silence_seconds" in settings:
        warren_celery.hung_nodes.SILENCE_SECONDS = settings["silence_seconds"]
    if "unsent_events_max" in settings:
        warren_celery.events.UNSENT_EVENTS_MAX = settings["unsent_events_max"]
    if "postpones_nothing" in settings:
        warren_celery.reasons.RETRY_AFTER = "x-ignored"
    if "frame_bytes_min" in settings:
        warren_celery.stack_traces.FRAME_BYTES_MIN = settings["frame_bytes_min"]
    if "waits_when_ready" in settings:
        signals.worker_ready.connect(partial(wait_when_ready, settings["waits_when_ready"]), weak=False)
    if "dies_after_poll" in settings:
        signals.after_task_publish.connect(partial(die_after_first_poll, settings["dies_after_poll"]), weak=False)
    app.conf.update({"task_queues": queues, "result_chord_retry_interval": 0.2, **settings})
    warren_celery.setup(app, leases=settings.get("leases"), stack_traces=settings.get("stack_traces", True))

    def task(**options):
        return lambda function: app.task(name=function.__name__, shared=False, **options)(function)

    @task()
    def length(value):
        return len(value)

    @task()
    def add(a, b):
        return a + b

    @task(bind=True, max_retries=1)
    def call_api(self, kind, way):
        try:
            raise error_with_token(kind)
        except Exception as error:
            if way == "retry":
                self.retry(exc=error, countdown=3600)
            if way == "reject":
                raise Reject(error) from error
            raise

    @task()
    def total(numbers):
        return sum(numbers)

    @task()
    def fail(*_, text="the card has expired", times=1):
        raise ValueError(text * times)

    @task()
    def broken_until(file):
        return lines(file)[0]

    @task()
    def write(value, file):
        note(file, value)

    @task()
    def receipt(file, length):
        """Returns and notes a value that does not compress. Without a length, JSON cannot hold the value."""
        value = os.urandom(length).hex() if length else object()
        note(file, value)
        return value

    @task()
    def passes_on(file):
        note(file, "begun")
        raise warren_celery.NextStepNotSent("the task itself has succeeded, but")

    @task()
    def fails_late(file):
        note(file, "begun")
        while "go on" not in lines(file):
            time.sleep(0.02)
        raise ValueError("the card has expired")

    @task()
    def raises(name):
        raise error_named(name)

    def fail_again(_task, _error, _id, args, *_):
        raise error_named(args[0])

    @task(on_failure=fail_again)
    def bad_handler(_name):
        raise ValueError("the card has expired")

    @task()
    def package():
        time.sleep(0.05)
        return warren_celery.__file__

    @task(autoretry_for=(OSError,))
    async def coroutine():
        pass

    @task(bind=True)
    def generator(self):
        yield

    @task(base=Careless)
    async def async_generator():
        yield

    @task()
    def rows():
        return (row for row in range(3))

    @task(bind=True)
    def odd(self):
        self.update_state(state="PROGRESS", meta=object())
        return object()

    def note_end(_task, _error, _id, args, *_):
        note(args[0], "ended")

    @task(bind=True, on_retry=note_end, after_return=lambda task, _state, *more: note_end(task, *more))
    def overtaken(self, file, fails):
        """The first attempt ends after the second. Each notes its end."""
        if self.request.retries:
            return 1 / 0 if fails else object()
        try:
            self.retry(exc=OSError("the bank is down"), countdown=0)
        finally:
            while not lines(file):
                time.sleep(0.02)

    @task(base=Careless)
    def careless():
        return "paid"

    @task()
    def wrapped():
        try:
            raise OSError("no route") from KeyError("bank.example.com")
        except OSError as error:
            raise ValueError("not paid") from error

    @task(time_limit=0.3)
    def hang():
        time.sleep(60)

    @task(autoretry_for=(OSError,), default_retry_delay=3600)
    def unlucky():
        raise OSError("the bank is down")

    @task()
    def now():
        return time.time()

    @task()
    def nap(seconds):
        time.sleep(seconds)
        return time.time()

    @task()
    def text(length):
        return "x" * length

    @task(bind=True, autoretry_for=(OSError,), default_retry_delay=3600, max_retries=2)
    def pay_out(self, file):
        note(file, self.request.retries)
        raise OSError(f"the bank is down, code {503 + self.request.retries}")

    @task(bind=True, autoretry_for=(OSError,), default_retry_delay=0)
    def pay(self, file, failures):
        note(file, self.request.retries)
        if self.request.retries < failures:
            raise OSError("the bank is down")
        return self.request.retries

    @task(bind=True, autoretry_for=(OSError,), default_retry_delay=0, max_retries=2)
    def refused(self, file, failures):
        """Fails this number of times, whatever its count of retries says."""
        note(file, self.request.retries)
        if len(lines(file)) <= failures:
            raise OSError("the bank is down")
        return "paid"

    @task(bind=True)
    def later(self):
        raise self.retry(queue=Queue("idle", no_declare=True), countdown=0)

    @task(bind=True)
    def report(self, file, retries=False):
        """Ends when the file exists."""
        self.update_state(state="PROGRESS", meta={"percent": 40})
        while not Path(file).exists():
            time.sleep(0.02)
        if retries:
            raise self.retry(countdown=0)
        return "report"

    @task(bind=True)
    def held(self, file, end):
        """Notes its process, and ends when a second file exists."""
        if self.request.retries:
            return "retried"
        note(file, os.getpid())
        if end == "returns in halves":
            pause_in_next_outcome(file)
        else:
            wait_for(f"{file}.go")
        if end == "raises":
            raise ValueError("the card has expired")
        if end == "retries":
            raise self.retry(countdown=0)
        if end == "retries and returns" and not self.request.retries:
            self.retry(countdown=0, throw=False)
        if end == "is replaced":
            return self.replace(add.s(1, 2))
        if end == "publishes":
            write.delay("published", f"{file}-next")
        return "x" * 100_000 if end == "returns much" else "returned"

    @task()
    def poison(file):
        note(file, "begun")
        os.killpg(0, signal.SIGKILL)

    @task(base=Task)
    def reject():
        raise Reject(ValueError("the card has expired"), requeue=True)

    @task()
    def crash_once(file):
        note(file, "begun")
        if len(lines(file)) == 1:
            os.kill(os.getpid(), signal.SIGKILL)
        return "survived"

    @task(bind=True, base=Task)
    def replaced(self, how):
        others = {
            "task": add.s(1, 2),
            "chain": add.s(1, 1) | add.s(1),
            "chord": group(add.s(1, 1), add.s(0, 1)) | total.s(),
            "twice": add.s(0, 0) | replaced.si("chain"),
            "rejected": reject.si(),
            "twice rejected": replaced.si("rejected"),
            "idle": add.s(1, 2).set(queue=Queue("idle", no_declare=True)),
        }
        return self.replace(others[how])

    return app


if "SHOP_SETTINGS" in os.environ:
    app = make_app(json.loads(os.environ["SHOP_SETTINGS"]))
    app.set_default()
