"""The work before each poll of a chord: see `chords.py`. The next poll inherits the arguments that are changed here."""

import logging
import time
import zlib
from base64 import b64decode, b64encode
from itertools import islice
from typing import Any

from celery import signals, states
from kombu.utils.encoding import ensure_bytes

from .api import WarrenError
from .chords import BROKEN, FIRST_SECONDS, GROWING, IS_OVER, MEMBERS, PATIENCE_SECONDS, header_tasks
from .ids import POLL, RESTARTED, header_of
from .results import Results

logger = logging.getLogger(__name__)

# The arguments with the time of the first poll, and with the time since which no poll could read the results.
SINCE = "warren_since"
UNREAD = "warren_unread"
# The argument with the values of the tasks that have succeeded. Larger ones are not carried, and the worker warns.
CARRIED = "warren_carried"
CARRIED_BYTES_MAX = 4 * 1024 * 1024
# The pauses of a poll grow with its size, so that it publishes this many bytes a second.
BYTES_PER_SECOND = 10_000
PAUSE_SECONDS_MAX = 60
# The number of unfinished tasks in which a poll looks for a sign of life.
SEARCHED_MAX = 200
# A worker warns after each such number of polls, which usually take an hour.
WARNING_POLLS = 3600


def before_poll(task: Any, kwargs: dict[str, Any], **_: Any) -> None:
    if task.name != POLL:
        return
    now, retries = time.time(), task.request.retries
    # A redriven poll counts from 0 again.
    if not retries:
        kwargs.update({name: now for name in (SINCE, BROKEN, UNREAD) if name in kwargs})
    elif retries % WARNING_POLLS == 0:
        logger.warning("Chord %s has not ended after %d polls.", task.request.args[0], retries)
    if BROKEN in kwargs:
        kwargs["interval"] = _pause_since(kwargs[BROKEN])
    elif kwargs.get(GROWING):
        kwargs["interval"] = min(task.default_retry_delay, FIRST_SECONDS * 2 ** min(retries + 1, 20))
    if not isinstance(task.backend, Results):
        return
    try:
        _read_ahead(task, task.backend, kwargs)
        kwargs.pop(UNREAD, None)
    except WarrenError as error:
        logger.error("The results of chord %s cannot be read. %s", task.request.args[0], error)
        if now > kwargs.setdefault(UNREAD, now) + PATIENCE_SECONDS:
            kwargs["max_retries"] = 0
        elif kwargs.get(GROWING):
            kwargs["interval"] = _pause_since(kwargs[UNREAD])


def _pause_since(since: float) -> float:
    return min(PAUSE_SECONDS_MAX, max(1, (time.time() - since) / 10))


def _read_ahead(poll: Any, backend: Results, kwargs: dict[str, Any]) -> None:
    body = poll.request.args[1]
    if MEMBERS in body["options"] and not header_of(poll.request, RESTARTED) and backend.is_body_sent(body):
        poll.request.update({IS_OVER: True})
        return
    values = backend.decode(zlib.decompress(b64decode(kwargs[CARRIED]))) if CARRIED in kwargs else {}
    poll.request.warren_values = values
    if SINCE not in kwargs and BROKEN not in kwargs:
        kwargs[SINCE] = time.time()
        return
    age, kept_seconds = time.time() - kwargs.setdefault(SINCE, time.time()), backend.kept_seconds()
    if BROKEN not in kwargs and age < kept_seconds / 2:
        return
    tasks = header_tasks(poll)
    metas = backend.stored([str(task.id) for task in tasks])
    values.update({task_id: meta["result"] for task_id, meta in metas.items() if meta["status"] == states.SUCCESS})
    _carry(poll, backend)
    pause = min(PAUSE_SECONDS_MAX, len(kwargs.get(CARRIED, "")) / BYTES_PER_SECOND)
    kwargs["interval"] = min(max(kwargs.get("interval") or poll.default_retry_delay, pause), kept_seconds / 4)
    if BROKEN not in kwargs and age > kept_seconds and all(one["status"] == states.PENDING for one in metas.values()):
        unfinished = islice((task for task in tasks if str(task.id) not in values), SEARCHED_MAX)
        may_live = backend.may_be_untracked() or any(_shows_life(backend, task) for task in unfinished)
        poll.request.warren_is_stalled = not may_live


def _carry(poll: Any, backend: Results) -> None:
    carried = b64encode(zlib.compress(ensure_bytes(backend.encode(poll.request.warren_values)))).decode()
    if len(carried) <= CARRIED_BYTES_MAX:
        poll.request.kwargs[CARRIED] = carried
    else:
        text = "The results of chord %s have more than %d bytes, so it cannot end after they have expired."
        logger.warning(text, poll.request.args[0], CARRIED_BYTES_MAX)


def _shows_life(backend: Results, result: Any) -> bool:
    """Whether a queue knows a task, or one before it in its chain."""
    while result is not None:
        members = getattr(result, "results", None)
        if backend.is_known(str(result.id)) if members is None else any(_shows_life(backend, one) for one in members):
            return True
        result = result.parent
    return False


def prepare_polls() -> None:
    """Must be called after `spare_retries`, which lets a redriven poll count from 0."""
    signals.task_prerun.disconnect(before_poll)
    signals.task_prerun.connect(before_poll)
