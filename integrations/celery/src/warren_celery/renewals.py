"""The thread that renews the leases of a worker's lost connections, at any node."""

import json
import logging
import math
import threading
import time
from contextlib import suppress
from functools import partial
from typing import Any

from amqp import AccessRefused, NotAllowed

from . import internals
from .api import REPEATED, Unavailable, WarrenError, reason_of
from .asking import ask
from .deliveries import Delivery, Entry, Lease, Link
from .reasons import named

logger = logging.getLogger(__name__)

# A lease lasts 5 seconds after a socket has closed, and 30 after a renewal or the end of a node.
CHECK_SECONDS = 1.0
RENEW_SECONDS = 3.0
# A frozen node closes no socket. So a busy worker asks this often whether its lease has begun.
# That leaves time for a node that does not respond. A query without a response is repeated like a renewal.
ASK_SECONDS = 15.0
# How long to wait for a node's response before asking the next node.
RESPONSE_SECONDS = 4.0
# Outcomes of tasks that end within this time are reported together, in one lease renewal.
PAUSE_SECONDS = 0.1
# Outcomes that no node has taken for this time are dropped, and their tasks run again.
REPORT_SECONDS = 3600.0
# A worker that exits waits this long for its last renewal. A warm shutdown waits on while it has outcomes of tasks.
EXIT_SECONDS = 10.0


class Renewals:
    def __init__(self, connection: Any) -> None:
        # The heartbeat limits each wait for a node that hangs (`hung_nodes.py`).
        self._broker = connection.clone(connect_timeout=RESPONSE_SECONDS, heartbeat=int(RESPONSE_SECONDS / 2))
        self._links: list[Link] = []
        self._wake = threading.Event()
        self._thread = threading.Thread(target=self._run, name="warren-leases", daemon=True)
        self._is_failing = False
        self._asks_at = time.monotonic() + ASK_SECONDS

    def post(self, deliveries: list[Entry], ask: bool = False) -> dict[str, int]:
        """Returns the acknowledgement timeout of each receipt that is leased. Tries each node once."""
        errors: list[WarrenError] = []
        for _ in self._broker.alt or [self._broker]:
            try:
                status, response = self._ask_node(json.dumps({"deliveries": deliveries, "ask": ask}))
                if status == 200:
                    return {one["receipt"]: one["timeout_ms"] for one in response["leased"]}
                is_refused, why = status not in REPEATED, reason_of(status, response)
            except Exception as error:
                is_refused, why = isinstance(error, (AccessRefused, NotAllowed)), named(error)
            errors.append((WarrenError if is_refused else Unavailable)(f"{self._broker.host}: {why}"))
            self._broker.maybe_switch_next()
        # One node can refuse what the others accept, as during an upgrade.
        raise next((one for one in errors if isinstance(one, Unavailable)), errors[0])

    def _ask_node(self, request: str) -> tuple[int, Any]:
        connection = self._broker.transport.establish_connection()
        try:
            response = ask(connection, "amq.lease", request, RESPONSE_SECONDS)
            with suppress(Exception):
                connection.close()
            return response
        finally:
            connection.collect()

    def wake(self) -> None:
        self._wake.set()

    def add(self, link: Link) -> None:
        self._links.append(link)
        if self._thread.ident is None:
            self._thread.start()

    def deliveries(self) -> list[Delivery]:
        """The open deliveries of all connections."""
        return [one for lease in self._leases() for one in lease.deliveries()]

    def _leases(self) -> list[Lease]:
        return [
            one for link in self._all() for one in list(link.leases.values()) if not one.is_idle_for(REPORT_SECONDS)
        ]

    def _all(self) -> list[Link]:
        return list(self._links)

    def end(self) -> None:
        """Gives up all open deliveries, and reports them with the last outcomes."""
        for link in self._all():
            link.lose()
        for delivery in self.deliveries():
            delivery.lease.release(delivery)
        self.wake()
        patient_at, has_said = time.monotonic() + EXIT_SECONDS, False
        while outcomes := {one for lease in self._leases() for one in lease.outcomes()}:
            if time.monotonic() > patient_at:
                if outcomes == {"release"} or internals.is_cold_shutdown():
                    return
                if not has_said:
                    logger.warning(
                        "The worker exits when a node has its last outcomes, or these tasks would run again."
                    )
                has_said = True
            time.sleep(PAUSE_SECONDS / 4)

    def _run(self) -> None:
        renewed_at = -math.inf
        while True:
            is_woken = self._wake.wait(CHECK_SECONDS)
            self._wake.clear()
            now = time.monotonic()
            for link in self._all():
                link.check_socket()
                link.forget_stored()
            if is_woken or now >= renewed_at + RENEW_SECONDS:
                renewed_at = now
                # The newest lease is the most urgent, because it may last only 5 seconds.
                for link in reversed(self._all()):
                    self._renew(link)
            if now >= self._asks_at:
                self._asks_at = now + ASK_SECONDS
                for link in self._all():
                    self._ask(link)
            if is_woken:
                time.sleep(PAUSE_SECONDS)

    def _ask(self, link: Link) -> None:
        for lease in list(link.leases.values()):
            if link.lost_at is None and (question := lease.question()):
                self._attempt(partial(self._lose_if_leased, link, question))

    def _lose_if_leased(self, link: Link, question: list[Entry]) -> None:
        try:
            if self.post(question, ask=True):
                link.lose()
        except Unavailable:
            self._asks_at = min(self._asks_at, time.monotonic() + RENEW_SECONDS)
            raise

    def _renew(self, link: Link) -> None:
        if link.lost_at is None:
            return
        leases = [one for one in list(link.leases.values()) if not one.is_idle_for(REPORT_SECONDS)]
        for lease in leases:
            self._attempt(partial(lease.renew, self.post, link.lost_at))
        if link.is_left and not leases:
            self._links.remove(link)

    def _attempt(self, request: partial[None]) -> None:
        """Logs the first failure of a series."""
        try:
            request()
            self._is_failing = False
        except Exception as error:
            if not self._is_failing:
                logger.warning("The worker cannot renew leases, so its tasks may run twice. %s", named(error))
            self._is_failing = True
