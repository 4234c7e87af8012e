"""The messages of tasks and their states, in all queues with `x-track`."""

import logging
from collections.abc import Callable, Iterator
from typing import Any
from urllib.parse import quote

from celery import Celery
from celery.app.task import Context
from kombu.message import Message
from kombu.serialization import prepare_accept_content

from .api import Api, WarrenError, path_of, reason_of
from .failures import State, living
from .ids import replacement_id
from .store import payload_of

logger = logging.getLogger(__name__)

# A revocation with a longer list of queues names none.
NAMES_LENGTH_MAX = 4000
# A search returns this many bytes of a body. The request for a larger one needs the tag `management`.
FOUND_BYTES_MAX = 512 * 1024


class Messages:
    def __init__(self, app: Celery, api: Api) -> None:
        self._app = app
        self._api = api

    def states(self, task_id: str, first: list[State] | None = None) -> list[State]:
        """The states of a task's latest message. `Task.replace` stores no result that names the next one.

        `first` has those of its first message, if the caller has read them.
        """
        return self._latest(task_id, self._read, first)[1]

    def revoke(self, task_id: str, keeps_dead_letters: bool) -> list[State]:
        """Cancels a task, and returns its states. Warns if it may be in a queue that the user may not read."""
        names = quote(",".join(_queue_names(self._app)), safe="")
        query = "?revoke=true" + (f"&expected_in={names}" if len(names) <= NAMES_LENGTH_MAX else "")
        query += "&keep_dead_letters=true" if keeps_dead_letters else ""
        answers = []

        def cancel(message_id: str) -> list[State]:
            answers.append(self._answer("DELETE", self._path(message_id) + query))
            return list(answers[-1]["states"])

        found = self._latest(task_id, cancel)[1]
        if answers[0].get("partial") and not any(one["state"] in ("cancelled", "running", "done") for one in found):
            text = (
                "Task %s is not cancelled if it is in a queue that user '%s' may not read. Only running workers know."
            )
            logger.warning(text, task_id, self._api.address.user)
        return found

    def request_of(self, task_id: str) -> Context | None:
        """The request that a worker would make of a task's message. None if the task neither waits nor runs."""
        message_id, states = self._latest(task_id, self._read)
        if not (places := living(states)):
            return None
        path = path_of("warren", "queues", self._api.address.vhost, places[0]["queue"])
        search = {"where": {"@id": message_id}, "from_id": message_id, "count": 1, "truncate": FOUND_BYTES_MAX}
        page = self._answer("POST", f"{path}/find", search)
        while not page["messages"]:
            if "next" not in page:
                return None
            page = self._answer("POST", f"{path}/find", {**search, "after": page["next"]})
        [found] = page["messages"]
        body = payload_of(found)
        if len(body) < found["payload_bytes"]:
            body = self._answer("GET", f"{path}/{path_of('messages', found['position'], 'body')}")
        return _request_in(self._app, body, found["properties"])

    def may_be_untracked(self) -> bool:
        """Whether the application has a queue in which a task would have no state."""
        path = self._path("any")
        answers = (self._api.ask("GET", f"{path}?queue={path_of(name)}") for name in _queue_names(self._app))
        return any(status >= 300 for status, _ in answers)

    def _latest(
        self, task_id: str, ask: Callable[[str], list[State]], first: list[State] | None = None
    ) -> tuple[str, list[State]]:
        message_id = task_id
        found = ask(message_id) if first is None else first
        while any(one["state"] == "done" for one in found):
            later_id = replacement_id(task_id, message_id)
            if not (later := ask(later_id)):
                break
            message_id, found = later_id, later
        return message_id, found

    def _path(self, message_id: str) -> str:
        return path_of("warren", "messages", self._api.address.vhost, message_id)

    def _read(self, message_id: str) -> list[State]:
        return list(self._answer("GET", self._path(message_id))["states"])

    def _answer(self, method: str, path: str, body: object = None) -> Any:
        status, answer = self._api.ask(method, path, body)
        if status >= 300:
            raise WarrenError(f"{self._api.address} has refused a request for a task: {reason_of(status, answer)}")
        return answer


def _request_in(app: Celery, body: bytes, properties: dict[str, Any]) -> Context:
    coding = {name: properties.get(name) for name in ("content_type", "content_encoding", "headers")}
    fields = Message(body, accept=prepare_accept_content(app.conf.accept_content), **coding).decode()
    # With version 1 of Celery's protocol, the body has all fields.
    if not isinstance(fields, dict):
        args, kwargs, embedded = fields
        fields = {**properties["headers"], **(embedded or {}), "args": args, "kwargs": kwargs}
    return Context(fields, reply_to=properties.get("reply_to"), correlation_id=properties.get("correlation_id"))


def _queue_names(app: Celery) -> set[str]:
    return {getattr(one, "name", one) for one in _queues_of(app) if one}


def _queues_of(app: Celery) -> Iterator[Any]:
    """The queues of the settings and of the tasks. Celery adds each name to which this process has sent a task."""
    yield from list(app.amqp.queues)
    yield from (getattr(task, "queue", None) for task in list(app.tasks.values()))
    for router in app.amqp.routes:
        for route in *getattr(router, "map", {}).values(), *getattr(router, "patterns", {}).values():
            yield route.get("queue") if isinstance(route, dict) else route
