"""A publisher sends the tasks of a chord together, and waits once for all confirms. Celery would wait for each.

The poll of the chord is stored before, and the call returns when all tasks are stored. If anything goes wrong, each
task is published again in the usual way, which has the retries and raises the errors. Its producer sequence stays the
same, so it is stored once (`confirms.py`).

A running task publishes one by one, because it counts the next steps that it has sent (`attempts.py`).
"""

from collections.abc import Callable
from contextlib import suppress
from contextvars import copy_context
from functools import cache, partial
from typing import Any

from amqp import AMQPError, spec
from celery import group

from . import internals
from .chords import MEMBERS, MEMBERS_MAX
from .confirms import current_batch, sequences
from .ids import running_request
from .internals import Call

# Tasks are sent as soon as their bodies have this size, or their number is `MEMBERS_MAX`.
BYTES_MAX = 1_000_000


class Batch:
    def __init__(self, next_sequence: Callable[[], list[int]]) -> None:
        self.next_sequence = next_sequence
        # Each message with the options of its publish, and the call that publishes it in the usual way.
        self._held: list[tuple[Any, dict[str, Any], Call]] = []
        self._connection: Any = None
        self._repeat: Call | None = None
        self._error: BaseException | None = None

    def publish(self, publish: Call, *args: Any, **options: Any) -> Any:
        """Replaces the method of the producer, which declares the queue and builds the message as usual."""
        if len(self._held) >= MEMBERS_MAX or sum(len(one.body) for one, *_ in self._held) >= BYTES_MAX:
            self.send()
        has_timeout = options.get("timeout") or options.get("confirm_timeout")
        self._repeat = None if has_timeout else partial(copy_context().run, publish, *args, **options)
        try:
            return publish(*args, **options)
        finally:
            self._repeat = None

    def takes(self, channel: Any, message: Any, options: dict[str, Any]) -> bool:
        """False for a task that another producer publishes, such as the first of a chain. It overtakes none."""
        if self._repeat is None:
            self.send()
            return False
        self._connection = channel.connection
        self._held.append((message, options, self._repeat))
        return True

    def send(self) -> None:
        """Raises an earlier error again: the caller may have taken it for that of a later task, and retried that."""
        if self._error is not None:
            raise self._error
        held, self._held = self._held, []
        try:
            if held and not _is_stored(self._connection, [(message, options) for message, options, _ in held]):
                for *_, repeat in held:
                    repeat()
        except BaseException as error:
            self._error = error
            raise


def _is_stored(connection: Any, publishes: list[tuple[Any, dict[str, Any]]]) -> bool:
    """Uses a channel of its own, whose confirms no other publish can take for its own. It is kept after a success."""
    channel, last = vars(connection).pop("warren_batches", (None, 0))
    unconfirmed, refusals = set(range(last + 1, last + len(publishes) + 1)), []

    def confirm(tag: int, multiple: bool) -> None:
        unconfirmed.difference_update(range(last + 1 if multiple else tag, tag + 1))

    def refuse(*refusal: Any) -> None:
        refusals.append(refusal)

    with suppress(AMQPError, OSError):
        if not connection.connected:
            return False
        if channel is None:
            channel = connection.channel()
            channel.confirm_select()
        channel.events.update(basic_ack={confirm}, basic_nack={refuse}, basic_return={refuse})
        for message, options in publishes:
            internals.publish_without_waiting(channel, message, options)
        while unconfirmed and not refusals:
            channel.wait([spec.Basic.Ack, spec.Basic.Nack])
        if not refusals:
            connection.warren_batches = channel, last + len(publishes)
            return True
    if channel is not None and connection.connected:
        with suppress(AMQPError, OSError):
            channel.close()
    return False


def _send_header(apply_async: Call, header: Any, *args: Any, **options: Any) -> Any:
    is_joined = MEMBERS in (header.options.get("chord") or {}).get("options", {})
    if not is_joined or len(args) > 2 or current_batch.get() or running_request(header.app):
        return apply_async(header, *args, **options)
    with header.app.producer_or_acquire(options.get("producer")) as producer, sequences() as next_sequence:
        batch = Batch(next_sequence)
        token = current_batch.set(batch)
        producer.publish = partial(batch.publish, producer.publish)
        try:
            return apply_async(header, *args, **options | {"producer": producer})
        finally:
            del producer.publish
            current_batch.reset(token)
            batch.send()


@cache
def batch_chords() -> None:
    internals.wrap(group, "apply_async", _send_header)
