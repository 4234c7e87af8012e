"""Patches the event loop of a Celery worker, so that the worker does not stall or exit.

- The loop notices a connection that fails right after its start. Celery ignores that error, and then has no consumer.
- The loop reconnects when a task has exceeded the broker's acknowledgement timeout. Celery would end the worker.
- With gevent, the loop notices a connection on which a task's write has failed. Kombu would silently open another one,
  which has no consumer.
- A reconnect leaves the running tasks of the prefork pool as they are.
"""

import socket
from collections.abc import Callable
from contextlib import suppress
from functools import cache, partial
from typing import Any

from amqp import PreconditionFailed, RecoverableConnectionError
from celery import bootsteps

from . import internals

# Part of the error text with which Warren and RabbitMQ close a channel after an acknowledgement timeout.
TIMED_OUT = "delivery acknowledgement on channel"


class AcknowledgementTimeout(RecoverableConnectionError):
    """The broker has closed the consumers' channel, because a delivery was not acknowledged in time."""


@cache
def _report_first_errors() -> None:
    def read(_: Callable[..., Any], connection: Any, timeout: float = 0.1) -> None:
        with suppress(socket.timeout):
            connection.drain_events(timeout=timeout)

    internals.wrap_first_read(read)


def _read_if_open(connection: Any, drain_events: Callable[..., Any], **options: Any) -> Any:
    if not connection.connected:
        raise RecoverableConnectionError("the connection is closed")
    return drain_events(**options)


class GoingOn(bootsteps.Step):
    def __init__(self, consumer: Any, **options: Any) -> None:
        super().__init__(consumer, **options)
        _report_first_errors()
        loop, keep_running_jobs = consumer.loop, cache(partial(internals.keep_running_jobs, consumer))

        def run(*args: Any, **kwargs: Any) -> Any:
            # The pool has started by now, and the loop has not yet copied its methods.
            if internals.is_async_prefork(consumer.pool):
                keep_running_jobs()
            if consumer.hub is None and (connection := internals.open_connection(consumer.connection)):
                internals.wrap(consumer.connection, "drain_events", partial(_read_if_open, connection))
            try:
                return loop(*args, **kwargs)
            except PreconditionFailed as error:
                if TIMED_OUT not in str(error):
                    raise
                raise AcknowledgementTimeout(error.reply_text) from error

        consumer.loop = run
