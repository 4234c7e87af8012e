"""Keeps remote control from holding up a worker's tasks.

The worker's queue for commands is exclusive, and named after the worker. The broker keeps the queue until it notices
that the worker's previous connection has ended. That takes two heartbeats if a load balancer or the network has dropped
the connection. Celery would end the worker, or with gevent never listen to commands again. With this module, the worker
keeps trying to declare the queue until the queue is free.

Kombu would repeat the worker's greeting ("mingle"), or its reply to a command, until the end of an outage. Meanwhile,
nothing would read the outcomes of the pool or enforce time limits. Here they are repeated only as often as a task, and
then fail like the worker's connection.
"""

import logging
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from functools import partial
from types import SimpleNamespace
from typing import Any

from amqp import RecoverableConnectionError, ResourceLocked
from celery import Celery, bootsteps
from celery.worker.consumer import Control
from kombu.exceptions import InconsistencyError, OperationalError

from . import internals
from .settings import is_amqp

logger = logging.getLogger(__name__)

PAUSE_SECONDS = 2.0

Call = Callable[[Any], object]


@contextmanager
def _limiting_retries(app: Celery, acquire: internals.Call, *args: Any) -> Iterator[Any]:
    with acquire(*args) as producer:
        if app.current_worker_task:
            yield producer
            return
        try:
            yield SimpleNamespace(publish=partial(producer.publish, retry_policy=app.conf.task_publish_retry_policy))
        except OperationalError as error:
            raise RecoverableConnectionError(str(error)) from error


class AwaitingControl(bootsteps.StartStopStep):
    requires = (Control,)

    def __init__(self, consumer: Any, **options: Any) -> None:
        super().__init__(consumer, **options)
        # `_left` counts the connections that the worker has closed or lost. `_warned_at` is the value of `_left` at the
        # last warning, so that each connection warns only once.
        self._left = 0
        self._warned_at = -1

    def create(self, consumer: Any) -> None:
        if is_amqp(consumer.app.conf.broker_write_url):
            internals.wrap(
                consumer.app.control.mailbox, "producer_or_acquire", partial(_limiting_retries, consumer.app)
            )
        for step in consumer.steps:
            if isinstance(step, Control) and step.is_green:
                step.box.loop = partial(self._listen_in_greenlet, step.box.loop)
            elif isinstance(step, Control):
                step.start = partial(self._listen_in_loop, step.box)

    def stop(self, consumer: Any) -> None:
        self._left += 1

    def _listen_in_greenlet(self, listen: Call, consumer: Any) -> None:
        left = self._left
        while left == self._left and self._is_locked(listen, consumer):
            time.sleep(PAUSE_SECONDS)

    def _listen_in_loop(self, box: Any, consumer: Any, left: int | None = None) -> None:
        if left in (None, self._left) and self._is_locked(box.start, consumer):
            box.stop(consumer)
            consumer.timer.call_after(
                PAUSE_SECONDS, consumer.call_soon, (self._listen_in_loop, box, consumer, self._left)
            )

    def _is_locked(self, listen: Call, consumer: Any) -> bool:
        try:
            listen(consumer)
        except ResourceLocked, InconsistencyError:
            if self._warned_at != self._left:
                text = "Worker %s takes tasks, but no remote commands, while another connection with its name is open."
                logger.warning(text, consumer.hostname)
            self._warned_at = self._left
            return True
        return False
