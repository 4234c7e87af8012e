"""A worker leaves a node that hangs.

py-amqp waits without a limit for each answer of the broker, also for that to its own close after missed heartbeats. In
the processes of a worker, such a wait ends when the node has missed two heartbeats. The connections that only publish
have no heartbeats, and their confirms may be late for good reasons, such as an alarm. There the wait ends only if the
node does not greet a new connection either.
"""

from __future__ import annotations

import socket
from collections.abc import Callable
from contextlib import closing, suppress
from typing import Any

from amqp import RecoverableConnectionError
from celery import Celery, bootsteps, signals

from . import internals

# A connection without heartbeats checks its node after this silence, or after twice `broker_heartbeat` if that is less.
SILENCE_SECONDS = 30.0
GREETING_SECONDS = 5.0


def cut_socket(sock: socket.socket) -> None:
    """Lets all further reads and writes fail at once. The copy of the socket bypasses TLS, whose close waits, too."""
    with suppress(OSError), socket.fromfd(sock.fileno(), socket.AF_INET, socket.SOCK_STREAM) as copy:
        copy.shutdown(socket.SHUT_RDWR)


def cut(connection: Any) -> None:
    """For a connection of Kombu that is given up, so that its close does not wait for the node."""
    if inner := internals.open_connection(connection):
        cut_socket(inner.sock)


def _greets(connection: Any) -> bool:
    try:
        with closing(connection.Transport(connection.host, GREETING_SECONDS, connection.ssl)) as transport:
            transport.connect()
            try:
                with transport.having_timeout(GREETING_SECONDS):
                    transport.read_frame()
            finally:
                cut_socket(transport.sock)
    except OSError:
        return False
    return True


def _limit_waits(silence_seconds: float) -> None:
    def read(original: Callable[..., Any], connection: Any, timeout: float | None = None) -> Any:
        if timeout is not None:
            return original(connection, timeout)
        while True:
            with suppress(socket.timeout):
                return original(connection, 2 * connection.heartbeat if connection.heartbeat else silence_seconds)
            if connection.heartbeat or not _greets(connection):
                cut_socket(connection.sock)
                raise RecoverableConnectionError(f"{connection.host} does not answer")

    internals.wrap_reading(read)


class LeavingAtOnce(bootsteps.Step):
    """The worker does not wait for the close of a connection that it has given up."""

    def __init__(self, consumer: Any, **options: Any) -> None:
        super().__init__(consumer, **options)
        on_error = consumer.on_connection_error_after_connected

        def cut_first(error: Exception) -> Any:
            cut(consumer.connection)
            return on_error(error)

        consumer.on_connection_error_after_connected = cut_first


def leave_hung_nodes(app: Celery) -> None:
    def before_worker(sender: Any, **_: Any) -> None:
        if sender.app is app:
            _limit_waits(min(SILENCE_SECONDS, 2 * (app.conf.broker_heartbeat or SILENCE_SECONDS)))

    signals.worker_init.connect(before_worker, weak=False)
    app.steps["consumer"].add(LeavingAtOnce)
