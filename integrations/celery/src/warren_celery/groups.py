"""Groups read the results of their members together. Celery asks for each member, which would be a request each.

`get` does not read the parents of a result before it waits. The wait checks them each second, and after a failure.
"""

from collections.abc import Callable, Iterator
from contextvars import ContextVar
from functools import wraps
from typing import Any

from celery import Celery, states

from .internals import Backend, Call, cached_meta, report_failed_members, wrap_parent_check

# The methods of a group that ask each member for its state.
METHODS = ("ready", "waiting", "successful", "failed", "completed_count", "maybe_throw")
# The number of results that are read at once. Most of the methods end at the first member that has not ended.
PAGE = 500


class Members:
    """The results of a group during the call of one method."""

    def __init__(self, task_ids: list[str]) -> None:
        self._metas: dict[str, dict[str, Any] | None] = dict.fromkeys(task_ids)
        # Whether a member was found that has not ended. The messages of the others are not checked then.
        self.is_waiting = False

    def __contains__(self, task_id: str) -> bool:
        return task_id in self._metas

    def get(self, task_id: str, read: Callable[[list[str]], dict[str, dict[str, Any]]]) -> dict[str, Any]:
        if self._metas[task_id] is None:
            unread = [one for one, meta in self._metas.items() if meta is None and one != task_id]
            self._metas.update(read([task_id, *unread[: PAGE - 1]]))
        return dict(self._metas[task_id] or {})


current_members: ContextVar[Members | None] = ContextVar("current_members", default=None)


def read_together(app: Celery) -> None:
    """Changes the classes of this application's results, which no other one shares."""
    if "has_warren" not in vars(app.AsyncResult):
        app.AsyncResult.has_warren = True
        wrap_parent_check(app.AsyncResult, _check_parents)
    for kind in app.GroupResult, app.ResultSet:
        if "has_warren" not in vars(kind):
            kind.has_warren = True
            report_failed_members(kind, _failed_members)
            for name in METHODS:
                setattr(kind, name, _with_members(getattr(kind, name)))


def _check_parents(check: Call, result: Any) -> None:
    if "warren_is_awaited" in vars(result) or cached_meta(result) or not isinstance(result.backend, Backend):
        check(result)


def tasks_of(group: Any) -> Iterator[Any]:
    """The results of single tasks, also in nested groups."""
    for member in group.results:
        yield from tasks_of(member) if hasattr(member, "results") else [member]


def _with_members(method: Call) -> Call:
    @wraps(method)
    def together(group: Any, *args: Any, **kwargs: Any) -> Any:
        if current_members.get() is not None:
            return method(group, *args, **kwargs)
        # Members remember their results once they have ended.
        token = current_members.set(Members([str(task.id) for task in tasks_of(group) if cached_meta(task) is None]))
        try:
            return method(group, *args, **kwargs)
        finally:
            current_members.reset(token)

    return together


def _failed_members(group: Any) -> Iterator[Any]:
    """The error of a chord names the first of these. Celery finds them only with `result_cache_max`."""
    return (task for task in tasks_of(group) if (cached_meta(task) or {}).get("status") in states.PROPAGATE_STATES)
