"""The replacement for `Celery.send_task`, the method through which an application publishes every task."""

from typing import Any

from celery import Celery, uuid
from celery.backends.base import DisabledBackend

from .attempts import prepare_retry, send_patiently
from .chords import OWN_SEQUENCE
from .confirms import SEQUENCE, publishing
from .countdowns import deferring
from .ids import POLL, RESTARTED, give_id, header_of, running_request
from .results import Results
from .retries import count_free_attempts
from .revoking import announce_if_revoked


def send_task(
    app: Celery,
    /,
    name: str,
    args: Any = None,
    kwargs: Any = None,
    countdown: Any = None,
    eta: Any = None,
    task_id: Any = None,
    *more: Any,
    **options: Any,
) -> Any:
    is_step = bool(task_id) and not options.get("retries")
    task_id = task_id or uuid()
    parent = running_request(app)
    options["headers"] = dict(options.get("headers") or {})

    # The poll of a chord copies the headers of the body, and a replayed poll must send the body again.
    if name == POLL or (parent and header_of(parent, RESTARTED)):
        options["headers"].pop(SEQUENCE, None)
    if name == POLL and OWN_SEQUENCE in (kwargs or ()):
        kwargs = dict(kwargs)
        options["headers"][SEQUENCE] = kwargs.pop(OWN_SEQUENCE)
    if options.get("retries"):
        prepare_retry(options["headers"])
    # The order matters: `count_free_attempts` corrects `options["retries"]`, from which `give_id` builds the message
    # id.
    count_free_attempts(parent, task_id, options)
    give_id(parent, name, args, task_id, options)

    def publish(**producer: Any) -> Any:
        with deferring(app, countdown, eta):
            result = type(app).send_task(app, name, args, kwargs, countdown, eta, task_id, *more, **options | producer)
        if parent and is_step:
            announce_if_revoked(app, {**options, "id": task_id, "task": name, "args": args, "kwargs": kwargs})
        return result

    # Other backends learn only from a worker that a task has expired, so its queue must not drop it.
    is_awaited = options.get("expires") is not None and not options.get("ignore_result")
    with publishing(options["message_id"], is_awaited and not isinstance(app.backend, (Results, DisabledBackend))):
        return send_patiently(app, task_id, options, publish)
