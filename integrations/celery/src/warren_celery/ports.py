"""A worker needs no HTTP port to run tasks, so it must distinguish a missing port from an outage.

The port is missing if the process has never had a response, and no node sends one although the broker accepts
connections. Requests then fail without a retry, and without a line in the log for each task. Any response ends that.
"""

import logging
import time

from amqp import AMQPError
from celery import Celery
from kombu.exceptions import OperationalError

logger = logging.getLogger(__name__)

CONNECT_SECONDS = 3.0
# While the port is missing, requests are skipped for this multiple of the time that the last one has taken.
SKIP_FACTOR = 20


class Port:
    """What a process knows of the default address of the HTTP API. Threads and greenlets share it."""

    def __init__(self, app: Celery) -> None:
        self._app = app
        self._has_responded = False
        self._skips_until = 0.0
        self.missing_since: float | None = None

    def note_response(self) -> None:
        self._has_responded, self._skips_until, self.missing_since = True, 0.0, None

    def is_skipped(self) -> bool:
        return time.monotonic() < self._skips_until

    def is_missing(self, began: float, problem: str) -> bool:
        """For a request that has failed at each node."""
        seconds = time.monotonic() - began
        if self.missing_since is None and (self._has_responded or not self._is_broker_up()):
            return False
        if self.missing_since is None:
            self.missing_since = began
            logger.warning(
                "%s. Tasks run, and their acknowledgements carry results of up to 64 KiB. Larger results, progress "
                "and chords need this port.",
                problem,
            )
        self._skips_until = time.monotonic() + SKIP_FACTOR * seconds
        return True

    def _is_broker_up(self) -> bool:
        """Tries each URL once."""
        try:
            with self._app.connection_for_write(connect_timeout=CONNECT_SECONDS) as broker:
                broker.ensure_connection(max_retries=max(0, len(broker.alt) - 1))
        except OperationalError, AMQPError, OSError:
            return False
        return True


def port_of(app: Celery) -> Port:
    port: Port = vars(app).setdefault("_warren_port", Port(app))
    return port
