"""Message ids, by which queues deduplicate and track tasks.

Celery publishes several messages with the id of one task: one for each retry, and one for each `Task.replace`.
Each of them gets another message id, and the same one again if it is published twice.
Queues track a retry under the id without its suffix.

A task can have several lives, each with its own retries: a submission, a redrive, a replay and a restore begin one.
The number of the life is in the message, so that a redelivered attempt publishes the same retry.
"""

import json
import re
from contextvars import ContextVar
from hashlib import sha256
from typing import Any

from celery import Celery, signals, uuid

POLL = "celery.chord_unlock"
# The header that says how often tasks were replaced, by their ids. Tasks pass it on to those that they publish,
# because the message that inherits an id may be the last one of a chain or chord.
REPLACED = "warren_replaced"
# The header with the number of the task's life. Tasks from other publishers have none.
LIFE = "warren_life"
# The header of a next step with the first life of the task that began its workflow. With it, a queue recognises a step
# that is published again, which must not undo a cancellation. Retries pass it on.
SUBMISSION = "warren_submission"
# The broker sets the first header when it begins a life, and the second if the next steps must be no duplicates either.
RESTARTED = "x-restarted"
REPEAT_STEPS = "x-repeat-steps"
# The list of redrives. A dead letter can be the second run of an attempt whose first run has published its retry.
SENT_BACK = "x-sent-back"
DEDUPLICATION = "x-deduplication-header"
# The last four digits in the id of a retry count the retries, and those before are the life.
LIFE_UNIT = 10_000

# The request of a task whose pool process has died; set while the worker's main process handles that failure. That
# process can publish the retry of such a task.
lost_request: ContextVar[Any] = ContextVar("lost_request", default=None)


def message_id(task_id: str, retries: int = 0, replacements: int = 0) -> str:
    """Builds the message id for an attempt of a task. For the first attempt, the message id is the task id."""
    return task_id + (f"#replaced-{replacements}" if replacements else "") + (f"#retry-{retries}" if retries else "")


def replacement_id(task_id: str, replaced: str) -> str:
    """The message id of the task that replaces the one in the message with the id `replaced`."""
    earlier = re.match(r"#replaced-(\d+)", replaced[len(task_id) :])
    return message_id(task_id, 0, int(earlier[1]) + 1 if earlier else 1)


def running_request(app: Celery) -> Any:
    """Returns the request of the running task, or of the task whose pool process has just died. Otherwise None."""
    task = app.current_worker_task
    return task.request if task else lost_request.get()


def give_id(parent: Any, name: str, args: Any, task_id: Any, options: dict[str, Any]) -> None:
    """Sets `message_id` in the publish options of a task, unless the caller has set one.

    Also adds the headers from which the message ids of the task's retries are built. `parent` is the request of the
    running task that publishes this task, or None.
    """
    headers = options["headers"]
    # A retry inherits the headers of the failed attempt, but only the broker may mark a message as restarted.
    headers.pop(RESTARTED, None)
    replaced = _passed_on(parent, str(task_id)) if parent else {}
    if replaced or REPLACED in headers:
        headers[REPLACED] = replaced
    number = options.get("retries") or 0
    is_retry = parent and number and task_id == parent.id
    is_step = parent and _is_step(parent, args[1]["options"].get("task_id") if name == POLL else task_id)
    repeat = is_step and header_of(parent, REPEAT_STEPS)
    headers.pop(SUBMISSION, None)
    if repeat:
        headers |= {REPEAT_STEPS: repeat, SUBMISSION: _life_from(repeat)}
    elif (is_step or is_retry) and (submission := header_of(parent, SUBMISSION) or header_of(parent, LIFE)):
        headers[SUBMISSION] = submission
    headers[LIFE] = _life_of(parent) if is_retry else _life_from(repeat or uuid())
    if is_retry or repeat:
        number += headers[LIFE] * LIFE_UNIT
    if not options.get("message_id"):
        options["message_id"] = message_id(str(task_id), number, replaced.get(str(task_id), 0))
    # With the id of the failed attempt, a node that is not upgraded yet would drop the retry as a duplicate.
    if is_retry and DEDUPLICATION in headers:
        headers[DEDUPLICATION] = options["message_id"]


def prepare_ids(app: Celery) -> None:
    """Installs a hook that runs before each task, and records what `give_id` needs to build message ids.

    The hook counts calls of `Task.replace`, and notes which tasks follow the running task in its workflow.
    """

    def before_task(task: Any, **_: Any) -> None:
        if task.app is app and "replace" not in vars(task):
            _count_replacements(task)
        request = task.request
        # Celery removes the next step from the chain before it publishes it.
        steps = [request.id, request.chain, request.callbacks, task.name == POLL and request.args]
        request.warren_steps = json.dumps(steps, default=str, skipkeys=True)

    signals.task_prerun.connect(before_task, weak=False)


def header_of(request: Any, name: str) -> Any:
    """Returns a header of a task's message. With Celery's protocol 1, headers are not attributes of the request."""
    return request.get(name) or (request.headers or {}).get(name)


def _is_step(request: Any, task_id: object) -> bool:
    """False for a task that the code of the running one submits: that stays subject to deduplication."""
    return bool(request.get("warren_is_replacing")) or json.dumps(str(task_id)) in request.get("warren_steps", "")


def _life_from(*seeds: object) -> int:
    return 1 + int(sha256(repr(seeds).encode()).hexdigest(), 16) % 999_999_999


def _life_of(request: Any) -> int:
    life, restart = header_of(request, LIFE), header_of(request, RESTARTED)
    if restart:
        life = _life_from(life, restart)
    # Retries inherit the list, so only the first attempt after a redrive begins a life.
    if request.get("warren_starts_again") and header_of(request, SENT_BACK):
        life = _life_from(life, header_of(request, SENT_BACK))
    return life if isinstance(life, int) else 0


def _replaced(request: Any) -> dict[str, int]:
    return dict(getattr(request, REPLACED, None) or {})


def _passed_on(request: Any, task_id: str) -> dict[str, int]:
    """The header for a task that the running one publishes. An id is left out once its last message has run."""
    replaced = _replaced(request)
    if str(request.id) != task_id and not getattr(request, "warren_is_replacing", False):
        replaced.pop(str(request.id), None)
    return replaced


def _count_replacements(task: Any) -> None:
    """Wraps `task.replace` to count replacements. Patches the instance, because tasks can have any base class."""
    original = task.replace

    def replace(*args: Any, **kwargs: Any) -> Any:
        request = task.request
        replaced = _replaced(request)
        replaced[str(request.id)] = replaced.get(str(request.id), 0) + 1
        request.update({REPLACED: replaced, "warren_is_replacing": True})
        return original(*args, **kwargs)

    task.replace = replace
