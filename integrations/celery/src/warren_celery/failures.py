"""A stored failure is not the end of a task: an operator can send it back, and the application can submit it again.

Neither changes the stored result. So a failure names the attempt that has caused it, or the tasks from which it was
passed on in a chain or chord. Readers compare these with the states of the messages.
"""

from collections.abc import Callable, Iterator
from contextlib import contextmanager
from contextvars import ContextVar
from typing import Any

from celery import states
from celery.utils.functional import maybe_list
from celery.utils.time import maybe_iso8601, maybe_make_aware

from .internals import revoked_stamps

# The state and the result of a task, as Celery's backends return them.
Meta = dict[str, Any]
# The state of a message in one queue, as the HTTP API returns it.
State = dict[str, Any]

# The keys in a stored failure. The first has the times at which its attempts began; None stands for a waiting message.
ATTEMPTS = "warren_attempts"
CAUSES = "warren_causes"
# A failure that takes the place of a task's value begins with these words.
SUCCEEDED = "The task has succeeded, but"

_causes: ContextVar[tuple[str, ...]] = ContextVar("causes", default=())


@contextmanager
def caused_by(*task_ids: str) -> Iterator[None]:
    """Names the causes of the failures that are stored meanwhile, unless an outer call has named them."""
    token = _causes.set(_causes.get() or task_ids)
    try:
        yield
    finally:
        _causes.reset(token)


def living(found: list[State]) -> list[State]:
    """The messages that wait for a worker, or that one has."""
    targets = [one["sent_to"] for one in found if "sent_to" in one]

    def is_dead_letter(one: State) -> bool:
        return bool(targets and one.get("dead_letter")) or {"exchange": "", "routing_key": one["queue"]} in targets

    return [one for one in found if one["state"] in ("waiting", "delayed", "running") and not is_dead_letter(one)]


class Failures:
    """Gets the functions that read the stored result of a task, and the states of its message."""

    def __init__(self, stored: Callable[[str, list[State]], Meta], found: Callable[[str], list[State]]) -> None:
        self._stored = stored
        self._found = found

    def origin(self, task_id: str, state: str, request: Any) -> Meta:
        """The keys for a failure that is about to be stored. Applications can also store one for a waiting task."""
        if causes := [one for one in _causes.get() if one != task_id]:
            return {ATTEMPTS: [], CAUSES: causes}
        # Workers will discard the next submission, too, so the task stays revoked while that one waits.
        if state == states.REVOKED and _has_revoked_stamp(request):
            return {ATTEMPTS: [None]}
        times = [one.get("since") for one in living(self._found(task_id))]
        # After a success, a message that waits is no further attempt, but the dead letter of an earlier one.
        covers_waiting = request is None or getattr(request, "warren_has_succeeded", False)
        return {ATTEMPTS: [since for since in times if since or covers_waiting]}

    def is_outdated(self, meta: Meta, found: list[State]) -> bool:
        """Whether the task has gone on since this failure."""
        if any(_is_later(one, meta) for one in living(found)):
            return True
        return CAUSES in meta and all(map(self._has_gone_on, meta[CAUSES]))

    def _has_gone_on(self, task_id: str) -> bool:
        # A task has its new result before its message ends, so the result is read last.
        found = self._found(task_id)
        meta = self._stored(task_id, found)
        if meta["status"] in states.PROPAGATE_STATES:
            return self.is_outdated(meta, found)
        return meta["status"] == states.SUCCESS or bool(living(found)) or any(one["state"] == "done" for one in found)

    def may_return(self, task_id: str) -> bool:
        """Whether a failed task can still succeed by a redrive."""
        found = self._found(task_id)
        meta = self._stored(task_id, found)
        if CAUSES in meta and not found:
            return all(map(self.may_return, meta[CAUSES]))
        is_dead_letter = any("sent_to" in one and one["state"] != "cancelled" for one in found)
        return is_dead_letter or bool(living(found)) or meta["status"] == states.SUCCESS


def _has_revoked_stamp(request: Any) -> bool:
    """Whether `revoke_by_stamped_headers` has named a stamp of the task to this worker."""
    stamps = getattr(request, "stamps", None) or {}
    return any(one in revoked_stamps().get(name, ()) for name in stamps for one in maybe_list(stamps[name]) or ())


def _is_later(state: State, meta: Meta) -> bool:
    if state.get("cancelled") and meta["status"] == states.REVOKED:
        return False
    if ATTEMPTS in meta:
        return None not in meta[ATTEMPTS] and state.get("since") not in meta[ATTEMPTS]
    # A failure that an earlier release of this package has stored has only the time by the worker's clock.
    done = maybe_iso8601(meta.get("date_done"))
    return "since" not in state or (done is not None and state["since"] > maybe_make_aware(done).timestamp() * 1000)
