"""The states of the messages of tasks, in all queues with `x-track`."""

from __future__ import annotations

from collections.abc import Iterator
from typing import Any
from urllib.parse import quote

from celery import Celery

from .api import Api, WarrenError, path_of, reason_of
from .failures import State
from .ids import replacement_id

# A revocation with a longer list of queues names none.
NAMES_LENGTH_MAX = 4000


class Messages:
    def __init__(self, app: Celery, api: Api) -> None:
        self._app = app
        self._api = api

    def states(self, task_id: str, cancel: bool = False, first: list[State] | None = None) -> list[State]:
        """The states of a task's latest message. `Task.replace` stores no result that names the next one.

        `first` has those of its first message, if the caller has read them.
        """
        message_id = task_id
        found = self._ask(message_id, cancel) if first is None else first
        while any(one["state"] == "done" for one in found):
            message_id = replacement_id(task_id, message_id)
            if not (later := self._ask(message_id, cancel)):
                break
            found = later
        return found

    def _ask(self, message_id: str, cancel: bool) -> list[State]:
        path = path_of("warren", "messages", self._api.address.vhost, message_id)
        if cancel:
            names = quote(",".join({getattr(one, "name", one) for one in _queues_of(self._app) if one}), safe="")
            path += "?revoke=true" + (f"&expected_in={names}" if len(names) <= NAMES_LENGTH_MAX else "")
        status, answer = self._api.ask("DELETE" if cancel else "GET", path)
        if status >= 300:
            raise WarrenError(f"{self._api.address} has refused a request for a task: {reason_of(status, answer)}")
        return list(answer["states"])


def _queues_of(app: Celery) -> Iterator[Any]:
    """The queues of the settings and of the tasks. Celery adds each name to which this process has sent a task."""
    yield from list(app.amqp.queues)
    yield from (getattr(task, "queue", None) for task in list(app.tasks.values()))
    for router in app.amqp.routes:
        for route in *getattr(router, "map", {}).values(), *getattr(router, "patterns", {}).values():
            yield route.get("queue") if isinstance(route, dict) else route
