"""Tasks with a `countdown` or an `eta` wait in their queue, and not in a worker.

The worker still checks the `eta`, so a broker that does not know the header runs no task early.
"""

from __future__ import annotations

import math
import time
from typing import Any

from celery import Celery
from celery.utils.time import maybe_iso8601, maybe_make_aware

from .results import DELAY_QUEUES, Results

# The time in milliseconds at which the message counts as arriving. With 0, a policy that reads `eta` has no effect.
DEFERRED_TIME = "x-opt-deferred-time"
# The broker refuses more than 366 days. The difference leaves room for a wrong clock.
WAIT_SECONDS_MAX = 365 * 24 * 3600


def defer_tasks(app: Celery) -> None:
    """Adds the header to the tasks that the application publishes."""
    send_task = app.send_task

    def send_deferred(*args: Any, **options: Any) -> Any:
        # `app.amqp` loads the configuration, which `setup` must not do.
        if "has_warren" not in vars(app.amqp):
            _change_sender(app)
        return send_task(*args, **options)

    app.send_task = send_deferred


def _change_sender(app: Celery) -> None:
    amqp = app.amqp
    send = amqp.send_task_message

    def send_task_message(producer: Any, name: str, message: Any, **options: Any) -> Any:
        # A retry inherits the headers of its task.
        headers = {key: value for key, value in (options.get("headers") or {}).items() if key != DEFERRED_TIME}
        fields = message.body if isinstance(message.body, dict) else message.headers
        exchange = options.get("exchange")
        # Celery's native delayed delivery has queues of its own, in which the task must not wait once more.
        if fields.get("eta") and not str(getattr(exchange, "name", exchange)).startswith(DELAY_QUEUES):
            due = _seconds(fields["eta"])
            # Other backends learn only from a worker that a task has expired, so the task goes there at that time.
            if fields.get("expires") and _seconds(fields["expires"]) < due and not isinstance(app.backend, Results):
                due = _seconds(fields["expires"])
                options.pop("expiration", None)
            now = time.time()
            headers[DEFERRED_TIME] = str(math.ceil(due * 1000) if now < due <= now + WAIT_SECONDS_MAX else 0)
        return send(producer, name, message, **{**options, "headers": headers})

    amqp.send_task_message = send_task_message
    amqp.has_warren = True


def _seconds(text: str) -> float:
    """Reads a time as the worker does."""
    return float(maybe_make_aware(maybe_iso8601(text)).timestamp())
