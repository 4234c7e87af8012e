"""The results of one queue, as bytes by id."""

from base64 import b64decode, b64encode
from collections.abc import Sequence
from typing import Any, NamedTuple

from .api import Api, NoResults, WarrenError, path_of, reason_of

# Every node stores a result of this size, whatever its settings and its release.
SMALL_RESULT_BYTES = 64 * 1024
# The limit of the broker for one request.
IDS_MAX = 1000


class Stored(NamedTuple):
    payload: bytes
    # Changes with each write.
    version: int


class Store:
    """Raises `NoResults` if the queue is missing or has no `x-track`."""

    def __init__(self, api: Api, queue: str) -> None:
        self._api = api
        self._queue = queue

    def write(self, key: str, payload: bytes, content_type: str, is_final: bool = False) -> bool:
        """Has no effect, and returns false, if the key has a final result."""
        body = {
            "payload": b64encode(payload).decode(),
            "payload_encoding": "base64",
            "content_type": content_type,
            "final": is_final,
        }
        return self._ask("PUT", self._path(key), body) is None

    def delete(self, key: str) -> None:
        self._ask("DELETE", self._path(key))

    def read(self, keys: Sequence[str]) -> dict[str, Stored]:
        """Returns the results that exist."""
        found: dict[str, Stored] = {}
        at = 0
        while at < len(keys):
            answer = self._ask("POST", self._path(), {"ids": keys[at : at + IDS_MAX]})
            found.update(_results(answer))
            at += answer["read"]
        return found

    def wait(self, key: str, known: Stored | None, seconds: float) -> Stored | None:
        """Returns the result as soon as it differs from the known one, or after this time."""
        query = f"?wait={seconds:.3f}" + ("" if known is None else f"&version={known.version}")
        return _results(self._ask("GET", self._path(key) + query, wait=seconds)).get(key)

    def read_with_states(self, key: str) -> tuple[Stored | None, list[dict[str, Any]] | None]:
        """Also returns the states of the message with this id, unless the result is final."""
        answer = self._ask("GET", f"{self._path(key)}?states=true")
        return _results(answer).get(key), answer.get("states")

    def kept_seconds(self) -> float:
        """The time for which the queue keeps a result."""
        return float(self._ask("POST", self._path(), {"ids": []})["kept_ms"] / 1000)

    def bytes_max(self) -> int:
        """The size of the largest result that the queue stores at present."""
        return int(self._ask("POST", self._path(), {"ids": []}).get("bytes_max", SMALL_RESULT_BYTES))

    def _path(self, *key: str) -> str:
        return path_of("warren", "results", self._api.address.vhost, self._queue, *key)

    def _ask(self, method: str, path: str, body: object = None, wait: float = 0) -> Any:
        status, answer = self._api.ask(method, path, body, wait)
        if status < 300 or status == 409:
            return answer
        reason = reason_of(status, answer)
        if status == 404 or "x-track" in reason:
            raise NoResults(
                f"Queue '{self._queue}' at {self._api.address} stores no results: {reason}. "
                "It must exist and have x-track, and the user must be able to read it."
            )
        raise WarrenError(f"{self._api.address} has refused a request for results: {reason}")


def _results(answer: Any) -> dict[str, Stored]:
    return {one["id"]: Stored(payload_of(one), one["version"]) for one in answer["results"]}


def payload_of(result: dict[str, Any]) -> bytes:
    text: str = result["payload"]
    return b64decode(text) if result["payload_encoding"] == "base64" else text.encode()
