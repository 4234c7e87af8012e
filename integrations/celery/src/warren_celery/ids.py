"""Message ids, by which queues deduplicate and track tasks.

Celery publishes several messages with the id of one task: one for each retry, and one for each `Task.replace`.
Each of them gets another message id, and the same one again if it is published twice.
Queues track a retry under the id without its suffix.
"""

from __future__ import annotations

import re
from typing import Any

from celery import Celery, signals, uuid

# The header that says how often tasks were replaced, by their ids. Tasks pass it on to those that they publish,
# because the message that inherits an id may be the last one of a chain or chord.
REPLACED = "warren_replaced"


def message_id(task_id: str, retries: int = 0, replacements: int = 0) -> str:
    """The first attempt has the id of its task."""
    return task_id + (f"#replaced-{replacements}" if replacements else "") + (f"#retry-{retries}" if retries else "")


def replacement_id(task_id: str, replaced: str) -> str:
    """The message id of the task that replaces the one in the message with the id `replaced`."""
    earlier = re.match(r"#replaced-(\d+)", replaced[len(task_id) :])
    return message_id(task_id, 0, int(earlier[1]) + 1 if earlier else 1)


def give_ids(app: Celery) -> None:
    """Gives a message id to each task that the application publishes without one."""

    def send_task(
        name: str,
        args: Any = None,
        kwargs: Any = None,
        countdown: Any = None,
        eta: Any = None,
        task_id: Any = None,
        *more: Any,
        **options: Any,
    ) -> Any:
        task_id = task_id or uuid()
        parent = app.current_worker_task
        replaced = _passed_on(parent.request, str(task_id)) if parent else {}
        headers = options.get("headers") or {}
        if replaced or REPLACED in headers:
            options["headers"] = {**headers, REPLACED: replaced}
        if not options.get("message_id"):
            options["message_id"] = message_id(str(task_id), options.get("retries") or 0, replaced.get(str(task_id), 0))
        return type(app).send_task(app, name, args, kwargs, countdown, eta, task_id, *more, **options)

    def before_task(task: Any, **_: Any) -> None:
        if task.app is app and "replace" not in vars(task):
            _count_replacements(task)

    app.send_task = send_task
    signals.task_prerun.connect(before_task, weak=False)


def _replaced(request: Any) -> dict[str, int]:
    return dict(getattr(request, REPLACED, None) or {})


def _passed_on(request: Any, task_id: str) -> dict[str, int]:
    """The header for a task that the running one publishes. An id is left out once its last message has run."""
    replaced = _replaced(request)
    if str(request.id) != task_id and not getattr(request, "warren_is_replacing", False):
        replaced.pop(str(request.id), None)
    return replaced


def _count_replacements(task: Any) -> None:
    """Changes the task and not its class, because tasks can have any base class."""
    original = task.replace

    def replace(*args: Any, **kwargs: Any) -> Any:
        request = task.request
        replaced = _replaced(request)
        replaced[str(request.id)] = replaced.get(str(request.id), 0) + 1
        request.update({REPLACED: replaced, "warren_is_replacing": True})
        return original(*args, **kwargs)

    task.replace = replace
