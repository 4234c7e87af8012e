"""A task that waits for its `rate_limit` waits in its queue. In the worker, it would take the place of another task.

The worker gives each such task a turn of its own, and postpones it until then, so it is usually delivered twice.
Until an upgrade from 1.1 is finished, the queue returns the task at once. It then waits in the worker.
"""

import time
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
# A task whose turn would be later comes back after this time, and gets a turn then.
PAUSE_SECONDS_MAX = 3600
# The number of postponed tasks whose times of return the worker remembers.
REMEMBERED_MAX = 10_000


class Postponing(bootsteps.Step):
    def __init__(self, consumer: Any, **options: Any) -> None:
        super().__init__(consumer, **options)
        # The latest turn of each of Celery's token buckets.
        self._turns: WeakKeyDictionary[Any, float] = WeakKeyDictionary()
        self._returns_at = LRUCache(REMEMBERED_MAX)
        internals.wrap_rate_limit(consumer, self._limit)

    def _limit(self, limit: internals.Call, request: Any, bucket: Any, tokens: int) -> Any:
        message, now, gap = request.message, time.monotonic(), tokens / bucket.fill_rate
        wait = bucket.expected_time(tokens) + gap * len(bucket.contents)
        is_early = self._returns_at.pop(request.id, now) > now + HOLD_SECONDS
        may_postpone = not is_early and offers(getattr(message.channel, "connection", None), JOB_QUEUES)
        if not may_postpone or wait <= (HOLD_SECONDS if message.delivery_info.get("redelivered") else 0):
            return limit(request, bucket, tokens)
        turn = max(now + wait, self._turns.get(bucket, now - gap) + gap + SLACK_SECONDS)
        if turn <= now + PAUSE_SECONDS_MAX:
            self._turns[bucket] = turn
        returns_at = self._returns_at[request.id] = min(turn, now + PAUSE_SECONDS_MAX)
        postpone(message, returns_at - now)
        internals.forget(request)
        return request.reject(requeue=True)
