"""What a worker holds by a lease, and what it must still tell the broker.

A delivery is open from its arrival until it is settled or given up. Its settlement is recorded at once, in the thread
that decides it, and only the write to the connection is left to Celery's loop, which drops such calls when it
reconnects. Nothing confirms that write, so the settlements of the last minute are kept, and repeated if the
connection is lost. A renewal names the open deliveries and these settlements. The broker requeues all others.
"""

import json
import logging
import select
import sys
import threading
import time
from base64 import b64encode
from collections.abc import Callable
from functools import partial
from itertools import takewhile
from typing import Any

from .api import Unavailable, WarrenError
from .hung_nodes import cut_socket
from .stack_traces import HEADER

logger = logging.getLogger(__name__)

# The settlements that are kept while the connection lasts. The task of an older one can run again.
SETTLED_MAX = 1000
SETTLED_BYTES_MAX = 2_000_000
# The maximum size of the settlements (acks and rejects) in one renewal. Jobs whose settlements do not fit are reported
# as running until the next one.
OUTCOME_BYTES_MAX = 500_000
# A lease that all nodes have refused for this time has expired.
REFUSED_SECONDS = 30.0
# How long an ack or reject is remembered, so that it can be sent again after a lost connection. After this time, the
# node has either passed it on to the queue or been declared dead.
UNSURE_SECONDS = 60.0

# One entry of a renewal.
Entry = dict[str, str]
# Sends a renewal, and returns the acknowledgement timeout of each receipt that is still leased.
Post = Callable[[list[Entry]], dict[str, int]]


class Link:
    """One connection of the worker. `call_soon` leaves a call to Celery's loop."""

    def __init__(self, consumer: Any, call_soon: Callable[..., Any], wake: Callable[[], None]) -> None:
        self.lost_at: float | None = None
        # Whether Celery has left the loop of this connection, and starts none of its messages any more.
        self.is_left = False
        # Whether the broker has closed the consumers' channel, because a delivery was not acknowledged in time.
        self.has_timed_out = False
        self.leases: dict[str, Lease] = {}
        self.wake = wake
        self._call_soon = call_soon
        self._errors = consumer.connection.connection_errors
        self._connection = consumer.connection.connection
        self._socket = self._connection.sock
        # The connection's `bytes_recv` counter at the last call of `forget_stored`, and the time of that call.
        self._heard = 0, 0.0

    def lose(self) -> None:
        """Marks the connection as lost and shuts its socket down.

        The shutdown makes Celery reconnect, even if Celery is waiting for an answer from a frozen node.
        """
        if self.lost_at is None:
            self.lost_at = time.monotonic()
            cut_socket(self._socket)
            self.wake()

    def forget_stored(self) -> None:
        """Forgets the acks and rejects that need not be sent again.

        An ack or reject counts as stored if the node was still sending data `UNSURE_SECONDS` after it.
        """
        (frames, at), self._heard = self._heard, (self._connection.bytes_recv, time.monotonic())
        if self.lost_at is None and self._heard[0] != frames:
            for lease in list(self.leases.values()):
                lease.forget_before(at - UNSURE_SECONDS)

    def check_socket(self) -> None:
        """Celery does not read the socket while it waits for the result backend, or for its pool in a shutdown."""
        descriptor = self._socket.fileno()
        if descriptor < 0:
            self.lose()
        elif hasattr(select, "poll"):
            # The `poll` of gevent cannot wait for a closed socket alone.
            patched = sys.modules.get("gevent.monkey")
            poll = patched.get_original("select", "poll")() if patched else select.poll()
            poll.register(descriptor, getattr(select, "POLLRDHUP", select.POLLHUP))
            if poll.poll(0):
                self.lose()

    def write_soon(self, writes: list[Callable[[], object]]) -> None:
        if self.lost_at is None:
            self._call_soon(self._write, writes)

    def _write(self, writes: list[Callable[[], object]]) -> None:
        try:
            for write in writes if self.lost_at is None else ():
                write()
        except self._errors:
            self.lose()


class Delivery:
    """Takes the place of the channel of one message."""

    no_ack_consumers = None

    def __init__(self, lease: Lease, receipt: str, channel: Any) -> None:
        self.lease = lease
        self.receipt = receipt
        self.arrived_at = time.monotonic()
        # The request and the pool's job, while the pool has the task.
        self.request: Any = None
        self.job: Any = None
        self._channel = channel
        self._reported: Entry = {}
        self._writes: list[Callable[[], object]] = []

    def __getattr__(self, name: str) -> Any:
        return getattr(self._channel, name)

    def tell(self, kind: str, message: Any, write: Callable[[Any], object]) -> None:
        """Takes the reason, the result or the progress that precedes the settlement. `write` gets the channel."""
        self._writes.append(partial(write, self._channel))
        if kind == "result":
            self._reported.update(result=b64encode(message.body).decode(), content_type=message.content_type)
        elif message.properties.get("type") == "neutral":
            self._reported["outcome"] = "neutral"
        else:
            self._reported[kind] = message.body.decode()
            if trace := (message.headers or {}).get(HEADER):
                self._reported["stack_trace"] = trace

    def basic_ack(self, tag: int, multiple: bool = False) -> None:
        self._settle("ack", partial(self._channel.basic_ack, tag))

    def basic_reject(self, tag: int, requeue: bool) -> None:
        if self._reported.get("outcome") == "neutral":
            self._reported["outcome"] = "release"
        self._settle("requeue" if requeue else "reject", partial(self._channel.basic_reject, tag, requeue))

    def _settle(self, outcome: str, write: Callable[[], object]) -> None:
        self.lease.close(self, {"outcome": outcome, **self._reported})
        self.lease.link.write_soon([*self._writes, write])


def _size_of(entry: Entry) -> int:
    return sum(map(len, entry.values()))


class Lease:
    """The deliveries of one consumer. The threads of the loop, of the pool and of the renewals share it."""

    def __init__(self, link: Link) -> None:
        self.link = link
        self._lock = threading.Lock()
        self._open: dict[str, Delivery] = {}
        # The recent acks and rejects with their times, the oldest first. The key is the delivery's `x-receipt` header,
        # which identifies the delivery across connections.
        self._settled: dict[str, tuple[Entry, float]] = {}
        self._settled_bytes = 0
        self._settled_at = 0.0
        # The last released receipt. The broker requeues what a renewal does not name, but it must name something.
        self._released = ""
        self._refused_at: float | None = None

    def open(self, receipt: str, channel: Any) -> Delivery:
        delivery = Delivery(self, receipt, channel)
        with self._lock:
            self._open[receipt] = delivery
        return delivery

    def is_open(self, delivery: Delivery) -> bool:
        return delivery.receipt in self._open

    def deliveries(self) -> list[Delivery]:
        with self._lock:
            return list(self._open.values())

    def close(self, delivery: Delivery, outcome: Entry | None) -> bool:
        """Returns whether the delivery was open. Without an outcome, the broker is told nothing."""
        with self._lock:
            was_open = self._open.pop(delivery.receipt, None) is not None
            if was_open and outcome is not None:
                self._keep({"receipt": delivery.receipt, **outcome})
        delivery.request = delivery.job = None
        if was_open and self.link.lost_at is not None:
            self.link.wake()
        return was_open

    def _keep(self, entry: Entry) -> None:
        if entry["outcome"] == "release":
            self._drop(self._released)
            self._released = entry["receipt"]
        self._settled_at = time.monotonic()
        self._settled[entry["receipt"]] = entry, self._settled_at
        self._settled_bytes += _size_of(entry)
        while self.link.lost_at is None and (
            len(self._settled) > SETTLED_MAX or self._settled_bytes > SETTLED_BYTES_MAX
        ):
            self._drop(next(iter(self._settled)))

    def _drop(self, receipt: str) -> None:
        if kept := self._settled.pop(receipt, None):
            self._settled_bytes -= _size_of(kept[0])

    def forget_before(self, moment: float) -> None:
        with self._lock:
            for receipt, _ in list(takewhile(lambda one: one[1][1] < moment, self._settled.items())):
                self._drop(receipt)

    def release(self, delivery: Delivery) -> None:
        self.close(delivery, {"outcome": "release"})

    def question(self) -> list[Entry]:
        """One receipt with which to ask whether the lease has begun. Empty if it would hold nothing."""
        with self._lock:
            is_unsure = time.monotonic() < self._settled_at + UNSURE_SECONDS
            receipt = next(iter(self._open or (self._settled if is_unsure else ())), None)
        return [{"receipt": receipt}] if receipt else []

    def is_idle_for(self, seconds: float) -> bool:
        with self._lock:
            return not self._open and (not self._settled or time.monotonic() > self._settled_at + seconds)

    def outcomes(self) -> set[str]:
        """The kinds of outcome that the broker may not have yet."""
        with self._lock:
            return {entry["outcome"] for entry, _ in self._settled.values()}

    def renew(self, post: Post, lost_at: float) -> None:
        """Repeats the request until all outcomes are reported, the newest first."""
        while True:
            with self._lock:
                running, settled = list(self._open.values()), [one for one, _ in reversed(self._settled.values())]
            size = told = 0
            while told < len(settled) and size < OUTCOME_BYTES_MAX:
                size += len(json.dumps(settled[told]))
                told += 1
            receipts = [one.receipt for one in running] + [one["receipt"] for one in settled[told:]]
            leased = self._post(post, settled[:told] + [{"receipt": receipt} for receipt in receipts])
            with self._lock:
                for one in settled[:told]:
                    self._drop(one["receipt"])
            for delivery in running:
                self._check(delivery, leased.get(delivery.receipt), lost_at)
            if told == len(settled):
                return

    def _post(self, post: Post, entries: list[Entry]) -> dict[str, int]:
        try:
            leased = post(entries)
        except Unavailable:
            self._refused_at = None
            raise
        except WarrenError:
            self._refused_at = self._refused_at or time.monotonic()
            if time.monotonic() < self._refused_at + REFUSED_SECONDS:
                raise
            return {}
        self._refused_at = None
        return leased

    def _check(self, delivery: Delivery, timeout_ms: int | None, lost_at: float) -> None:
        request, since = delivery.request, delivery.arrived_at if self.link.has_timed_out else lost_at
        if timeout_ms is None:
            outcome, why = None, "has lost its lease"
        elif 0 < timeout_ms < 1000 * (time.monotonic() - since):
            why = f"has exceeded the acknowledgement timeout of {timeout_ms} ms"
            outcome = {"outcome": "requeue", "reason": f"the task {why}"}
        else:
            return
        if self.close(delivery, outcome) and request is not None:
            logger.warning("Task %s %s, and may run twice.", request.id, why)


def delivery_of(message: Any) -> Delivery | None:
    channel = getattr(message, "channel", None)
    return channel if isinstance(channel, Delivery) else None
