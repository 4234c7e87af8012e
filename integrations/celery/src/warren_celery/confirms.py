"""On Warren, a confirmed task is in a queue, and is there once.

Each publish is `mandatory`, and has a producer sequence: a random id and a number. A shard remembers the last numbers
of each id, so it stores a publish once, however often Celery repeats it after a lost connection.
"""

import itertools
import os
import secrets
from collections.abc import Callable, Iterator
from contextlib import contextmanager, nullcontext, suppress
from contextvars import ContextVar
from functools import lru_cache
from typing import Any

from kombu.exceptions import KombuError

from . import internals
from .asking import NUMBERS, offers

# The header has the id, the number, and the number up to which the publisher repeats nothing. It is not stored.
SEQUENCE = "x-warren-publish"
# Nodes read only integers of 64 bits there, and py-amqp writes smaller numbers with 32.
_FIRST = 2**32
# A shard remembers this many numbers of one id in any order.
NUMBERS_MAX = 1000

# The message id of the task that is being published, its sequence, and whether it must not expire in its queue.
_current: ContextVar[tuple[str, list[int], bool] | None] = ContextVar("publish", default=None)
# Holds the tasks of a chord back, to send them together: see `batches.py`.
current_batch: ContextVar[Any] = ContextVar("batch", default=None)


class Unroutable(KombuError):
    """No queue has taken the task."""


@lru_cache(maxsize=1)
def _sequences_of(pid: int) -> tuple[list[tuple[int, int]], Iterator[int]]:
    """The idle ids with their last numbers, and the counter of lasting sequences.

    A child with those of its parent would have its tasks confirmed as duplicates. uWSGI forks without Python's hooks.
    """
    return [], itertools.count(NUMBERS_MAX * (_FIRST + secrets.randbits(47)))


def lasting_sequence() -> list[int]:
    """A sequence for a message that several processes may publish, at any later time."""
    publisher, number = divmod(next(_sequences_of(os.getpid())[1]), NUMBERS_MAX)
    return [publisher, _FIRST + number, 0]


@contextmanager
def sequences() -> Iterator[Callable[[], list[int]]]:
    """Makes sequences that can be repeated until the end of the block."""
    # Each id has one block at a time, so a publish that hangs is never too old for the shard.
    idle, _ = _sequences_of(os.getpid())
    publisher, last = _FIRST + secrets.randbits(47), _FIRST
    with suppress(IndexError):
        publisher, last = idle.pop()
    numbers = itertools.count(last + 1)
    try:
        yield lambda: [publisher, next(numbers), last]
    finally:
        idle.append((publisher, next(numbers) - 1))


@contextmanager
def publishing(message_id: str, outlives_expiry: bool) -> Iterator[None]:
    """Within this block, all publishes with this message id are the same one."""
    batch = current_batch.get()
    with nullcontext(batch.next_sequence) if batch else sequences() as next_sequence:
        token = _current.set((message_id, next_sequence(), outlives_expiry))
        try:
            yield
        finally:
            _current.reset(token)


def _publish_once(publish: internals.Call, channel: Any, message: Any, **options: Any) -> Any:
    current, properties = _current.get(), message.properties
    if not current or properties.get("message_id") != current[0] or not offers(channel.connection, NUMBERS):
        return publish(channel, message, **options)
    _, sequence, outlives_expiry = current
    properties["application_headers"] = {SEQUENCE: sequence, **message.headers}
    if outlives_expiry:
        properties.pop("expiration", None)
    options["mandatory"] = True
    if (batch := current_batch.get()) and batch.takes(channel, message, options):
        return None
    # The broker returns a message before it confirms it. An error at that moment would leave the confirm unread.
    returns, handlers = [], channel.events["basic_return"]
    handlers.add(note := lambda *returned: returns.append(returned))
    try:
        confirmed = publish(channel, message, **options)
    finally:
        handlers.discard(note)
    if returns:
        # Kombu declares a queue once for each connection, and it may have been deleted since.
        channel.connection.client.declared_entities.clear()
        route = f"exchange '{options['exchange']}' with routing key '{options['routing_key']}'"
        raise Unroutable(f"No queue has taken the task from {route}. Declare the queue, or start its worker.")
    return confirmed


internals.wrap_confirmed_publish(_publish_once)
