"""A task that waits for its `rate_limit` waits in its queue. In the worker, it would take the slot of another task.

The worker gives each such task a turn of its own, and postpones it until then. Tasks that have turns can be purged or
cancelled, so the worker forgets all turns when one passes unused. A new task gets no distant turn before it has waited
long enough for that. So a task is usually delivered two or three times.

Until an upgrade from 1.1 is finished, the queue returns the task at once. It then waits in the worker.
"""

import time
from dataclasses import dataclass
from typing import Any
from weakref import WeakKeyDictionary

from celery import bootsteps
from kombu.utils.functional import LRUCache

from . import internals
from .asking import JOB_QUEUES, offers
from .reasons import postpone

# A task that comes back this much too early waits in the worker, and so keeps its turn.
HOLD_SECONDS = 0.25
# Turns are this much further apart than the limit demands, because Celery's timer fires late.
SLACK_SECONDS = 0.002
# A turn is unused if its task is this much too late.
LATE_SECONDS = 1.0
# A task whose turn would be later comes back after this time, and gets a turn then.
PAUSE_SECONDS_MAX = 3600
# The number of postponed tasks whose times of return the worker remembers.
REMEMBERED_MAX = 10_000


@dataclass
class Turns:
    """The latest turn of one of Celery's token buckets, and the time by which the next task must have come back."""

    last: float
    expected_by: float


class Postponing(bootsteps.Step):
    def __init__(self, consumer: Any, **options: Any) -> None:
        super().__init__(consumer, **options)
        self._turns: WeakKeyDictionary[Any, Turns] = WeakKeyDictionary()
        # The time at which each postponed task returns, and whether that is its turn.
        self._returns = LRUCache(REMEMBERED_MAX)
        internals.wrap_rate_limit(consumer, self._limit)

    def _limit(self, limit: internals.Call, request: Any, bucket: Any, tokens: int) -> Any:
        message, now, gap = request.message, time.monotonic(), tokens / bucket.fill_rate
        wait = bucket.expected_time(tokens) + gap * len(bucket.contents)
        is_back = message.delivery_info.get("redelivered")
        returns_at, has_turn = self._returns.pop(request.id, (now, False))
        turns, expected_by = self._turns.get(bucket), now + wait + gap + LATE_SECONDS
        if turns is None or (now > turns.expected_by and not has_turn):
            turns = self._turns[bucket] = Turns(now - gap, expected_by)
        elif has_turn:
            turns.expected_by = expected_by
        is_early = returns_at > now + HOLD_SECONDS
        may_postpone = not is_early and offers(getattr(message.channel, "connection", None), JOB_QUEUES)
        if not may_postpone or wait <= (HOLD_SECONDS if is_back else 0):
            return limit(request, bucket, tokens)
        turn = max(now + wait, turns.last + gap + SLACK_SECONDS)
        returns_at = min(turn, now + PAUSE_SECONDS_MAX, turn if is_back else expected_by + LATE_SECONDS)
        if returns_at == turn:
            turns.last = turn
        self._returns[request.id] = returns_at, returns_at == turn
        postpone(message, returns_at - now)
        internals.forget(request)
        return request.reject(requeue=True)
