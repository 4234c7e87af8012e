"""Keeps Celery's monitoring events from blocking a worker's tasks, and from being lost at a reconnect.

Events use a connection of their own, which a load balancer may route to a different node than the connection for tasks.
When the event connection ends, Celery drops both connections. This module reconnects only the event connection,
when it ends or its node is silent.

Events are published without confirms: the worker's loop would wait for each confirm, and with gevent a task could wait
for ever.
"""

import logging
import math
import socket
import time
from collections.abc import Callable
from contextlib import suppress
from functools import partial
from typing import Any

from celery import bootsteps
from celery.worker.consumer import Events

from . import hung_nodes, internals
from .reasons import named

logger = logging.getLogger(__name__)

CHECK_SECONDS = 1.0
# Without a connection, a worker keeps this number of its newest events.
UNSENT_EVENTS_MAX = 2_000
# An attempt to connect blocks a worker's loop, except with gevent. The next attempt waits this many times as long.
PAUSE_FACTOR = 4


def _give_channel(dispatcher: Any) -> None:
    """Without a channel, the next event would open one, and block the worker until the broker is reachable."""
    if dispatcher.producer is not None:
        dispatcher.producer.revive(dispatcher.connection.default_channel)


class KeepingEvents(bootsteps.StartStopStep):
    requires = (Events,)

    def __init__(self, consumer: Any, **options: Any) -> None:
        super().__init__(consumer, **options)
        self._dispatcher: Any = None
        self._timer: Any = None
        self._is_managed = self._was_enabled = self._is_lost = False
        self._asks_at = self._connects_at = 0.0
        self._dropped = 0

    def create(self, consumer: Any) -> None:
        for step in consumer.steps:
            if isinstance(step, Events):
                step.start = partial(self._start_events, step.start)

    def _start_events(self, start: Callable[[Any], None], consumer: Any) -> None:
        """Runs `start`, the start of Celery's event dispatcher, and gives the dispatcher a connection that we manage.

        Other bootsteps call `consumer.connection_for_write`, too, so that method is replaced only during this call.
        """
        for_write = consumer.connection_for_write

        def connect(heartbeat: Any = None) -> Any:
            # Celery has just disabled the dispatcher of the previous connection. Restore the dispatcher's `enabled`
            # flag, because running tasks still send their events through it.
            if self._dispatcher is not None:
                self._dispatcher.enabled = self._was_enabled
            connection = for_write()
            self._is_managed = bool(internals.open_connection(connection))
            if self._is_managed:
                internals.leave_to_caller(connection)
            return connection

        consumer.connection_for_write = connect
        try:
            start(consumer)
        finally:
            consumer.connection_for_write = for_write
        # This cannot wait for the start of this step: running tasks use the new dispatcher, and another step can fail.
        earlier, dispatcher = self._dispatcher, consumer.event_dispatcher
        self._dispatcher = dispatcher
        if earlier is not None:
            # Keep the enabled event groups across the reconnect: Flower enables task events by a remote command.
            dispatcher.groups.update(earlier.groups)
            internals.share_event_buffer(earlier, dispatcher)

    def start(self, consumer: Any) -> None:
        if (dispatcher := self._dispatcher) is None:
            return
        consumer.on_send_event_buffered()
        if self._is_managed:
            self._is_lost, self._connects_at = False, 0.0
            if internals.open_connection(dispatcher.connection):
                _give_channel(dispatcher)
            dispatcher.flush = partial(self._flush, dispatcher.flush)
            self._tend_later(consumer, dispatcher)

    def _tend_later(self, consumer: Any, dispatcher: Any) -> None:
        """Does not use `call_repeatedly`: with gevent, such a timer cannot be cancelled after its first call."""

        def tend() -> None:
            try:
                self._tend(dispatcher, PAUSE_FACTOR if consumer.hub else 0)
            finally:
                if self._timer is timer:
                    self._tend_later(consumer, dispatcher)

        self._timer = timer = consumer.timer.call_after(CHECK_SECONDS, tend)

    def _report_dropped(self) -> None:
        if self._dropped:
            logger.warning("The worker has dropped %d events while it could not send them.", self._dropped)
        self._dropped = 0

    def stop(self, consumer: Any) -> None:
        self._report_dropped()
        timer, self._timer = self._timer, None
        if timer is not None:
            consumer.timer.cancel(timer)
        if self._dispatcher is not None:
            self._was_enabled = self._dispatcher.enabled
            self._dispatcher.buffer_limit = math.inf

    def _flush(self, flush: Callable[..., None], *args: Any, **kwargs: Any) -> None:
        """Without a connection, Celery would serialize all unsent events again after each task."""
        if not self._is_lost:
            flush(*args, **kwargs)

    def _tend(self, dispatcher: Any, pause_factor: int) -> None:
        connection, was_lost, began = dispatcher.connection, self._is_lost, time.monotonic()
        if was_lost:
            dropped = internals.drop_old_events(dispatcher, UNSENT_EVENTS_MAX)
            if dropped and not self._dropped:
                logger.warning("The worker has more than %d unsent events, and drops the oldest.", UNSENT_EVENTS_MAX)
            self._dropped += dropped
            if began < self._connects_at:
                return
        try:
            # With gevent, tasks wait for the mutex, so it is not held while connecting.
            if was_lost:
                connection.ensure_connection(max_retries=0)
                _give_channel(dispatcher)
            with dispatcher.mutex:
                self._check(connection)
            self._is_lost = False
            self._report_dropped()
        except Exception as error:
            if not was_lost:
                logger.warning("The worker has lost its connection for events, and replaces it. %s", named(error))
            self._is_lost = True
            self._connects_at = time.monotonic() + pause_factor * (time.monotonic() - began)
            with dispatcher.mutex:
                hung_nodes.cut(connection)
                connection.collect()
            connection.maybe_switch_next()
        if was_lost:
            dispatcher.flush()

    def _check(self, connection: Any) -> None:
        inner = internals.open_connection(connection)
        if inner is None:
            raise ConnectionError("the connection is closed")
        with suppress(socket.timeout):
            while True:
                inner.drain_events(timeout=0)
        if time.monotonic() >= self._asks_at:
            self._asks_at = time.monotonic() + hung_nodes.SILENCE_SECONDS / 2
            hung_nodes.ask_or_leave(inner)
