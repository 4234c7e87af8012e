"""Some attempts use none of a task's `max_retries`: probes of an open circuit, and those before a redrive or a replay.

The header `retries` goes on counting all attempts, because it numbers the message ids.
`request.retries` is that number minus the free attempts.
"""

from hashlib import sha256
from typing import Any

from celery import Celery, signals

from .ids import RESTARTED, SENT_BACK, header_of

# The header with the number of free attempts, and the mark of the redrives and replays that this number includes.
FREE = "warren_free"
PROBE = "x-probe"
# The broker changes one of these headers whenever it starts a task again.
RESTARTS = (SENT_BACK, "x-replayed-from")
# The header that marks a retry which waits for its countdown in the queue, not in a worker's memory. Only such a retry
# can be started early by an operator. The header's value is the retry's `eta`, so that a stale header is recognized: a
# worker without this package copies the header into the next retry.
QUEUE_DELAYS = "warren_queue_delays"


def count_free_attempts(parent: Any, task_id: Any, options: dict[str, Any]) -> None:
    """When a retry is published, adds to `options["retries"]` the attempts that do not count towards `max_retries`.

    `hide_free_attempts` has subtracted these "free" attempts from `request.retries` before the task ran.
    """
    headers = options["headers"]
    # Remove the headers that a retry inherits from the failed attempt, but that describe only that attempt.
    for name in FREE, PROBE:
        headers.pop(name, None)
    if parent and options.get("retries") and task_id == parent.id:
        hidden, free = parent.get("warren_attempts") or (0, None)
        options["retries"] += hidden
        if free is not None:
            headers[FREE] = free


def spare_retries(app: Celery) -> None:
    def before_task(task: Any, **_: Any) -> None:
        if task.app is app:
            hide_free_attempts(task.request)

    signals.task_prerun.connect(before_task, weak=False)


def hide_free_attempts(request: Any) -> None:
    retries = request.retries or 0
    free, known = header_of(request, FREE) or (0, "")
    restarts = [header_of(request, name) for name in RESTARTS]
    mark = sha256(repr(restarts).encode()).hexdigest()[:16] if any(restarts) else ""
    if (mark and mark != known) or header_of(request, RESTARTED):
        free = retries
        request.warren_starts_again = True
    if header_of(request, PROBE):
        free += 1
    if free or mark:
        hidden = min(free, retries)
        request.update(retries=retries - hidden, warren_attempts=(hidden, [free, mark]))


def is_delayed_by_queue(message: Any, eta: str | None) -> bool:
    """Whether the message is a retry that a Warren queue has held back until `eta`, so the worker need not wait."""
    if eta is None or (message.headers or {}).get(QUEUE_DELAYS) != eta:
        return False
    connection = getattr(message.channel, "connection", None)
    return "warren_version" in getattr(connection, "server_properties", ())
