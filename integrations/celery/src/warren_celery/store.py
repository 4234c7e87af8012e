"""The results of one queue, as bytes by id.

A result that is too large for one request is stored in pieces, under keys that have its digest. Its own key then has
the list of these keys, which is written last.
"""

import json
from base64 import b64decode, b64encode
from collections.abc import Sequence
from dataclasses import dataclass
from hashlib import sha256
from typing import Any, NamedTuple

from .api import Api, NoResults, WarrenError, path_of, reason_of

# Every node stores a result of this size, whatever its settings and its release.
SMALL_RESULT_BYTES = 64 * 1024
# The limit of the broker for one request.
IDS_MAX = 1000
# A request has at most 20 MB, in base64. Pieces are smaller, so that a slow node serves each in time.
WHOLE_BYTES_MAX = 14_000_000
PIECE_BYTES = 2_000_000
IN_PIECES = "application/x-warren-pieces"


class Stored(NamedTuple):
    payload: bytes
    # Changes with each write.
    version: int


@dataclass
class ReadAhead:
    """Keys that a write reads after it. `page` stays None if the node has not done that."""

    keys: list[str]
    page: Any = None


class Store:
    """Raises `NoResults` if the queue is missing or has no `x-track`."""

    def __init__(self, api: Api, queue: str) -> None:
        self._api = api
        self._queue = queue

    def write(
        self, key: str, payload: bytes, content_type: str, is_final: bool = False, ahead: ReadAhead | None = None
    ) -> bool:
        """Has no effect, and returns false, if the key has a final result."""
        if len(payload) > WHOLE_BYTES_MAX:
            starts, digest = range(0, len(payload), PIECE_BYTES), sha256(payload).hexdigest()[:16]
            keys = [f"{key}#piece-{digest}-{at}" for at in starts]
            for piece_key, at in zip(keys, starts, strict=True):
                self.write(piece_key, payload[at : at + PIECE_BYTES], "application/octet-stream")
            payload, content_type = json.dumps(keys).encode(), IN_PIECES
        body = {
            "payload": b64encode(payload).decode(),
            "payload_encoding": "base64",
            "content_type": content_type,
            "final": is_final,
        }
        response = self._ask("PUT", self._path(key), body | ({"then_read": ahead.keys} if ahead else {}))
        is_stored = response is None or "results" in response
        if ahead and is_stored:
            ahead.page = response
        return is_stored

    def delete(self, key: str) -> None:
        pieces = [piece for one in self._ask("GET", self._path(key))["results"] for piece in _pieces_of(one)]
        for one in key, *pieces:
            self._ask("DELETE", self._path(one))

    def read(self, keys: Sequence[str], needs_all: bool = False, first_page: Any = None) -> dict[str, Stored]:
        """Returns the results that exist. With `needs_all`, reads no further page once a result is missing."""
        found: dict[str, Stored] = {}
        at = 0
        while at < len(keys) and not (needs_all and len(found) < at):
            response = (not at and first_page) or self._ask("POST", self._path(), {"ids": keys[at : at + IDS_MAX]})
            found.update(self._results(response))
            at += response["read"]
        return found

    def wait(self, key: str, known: Stored | None, seconds: float) -> Stored | None:
        """Returns the result as soon as it differs from the known one, or after this time."""
        query = f"?wait={seconds:.3f}" + ("" if known is None else f"&version={known.version}")
        return self._results(self._ask("GET", self._path(key) + query, wait=seconds)).get(key)

    def read_with_states(self, key: str) -> tuple[Stored | None, list[dict[str, Any]] | None]:
        """Also returns the states of the message with this id, unless the result is final."""
        response = self._ask("GET", f"{self._path(key)}?states=true")
        return self._results(response).get(key), response.get("states")

    def kept_seconds(self) -> float:
        """The time for which the queue keeps a result."""
        return float(self._ask("POST", self._path(), {"ids": []})["kept_ms"] / 1000)

    def bytes_max(self) -> int:
        """The size of the largest result that the queue stores at present."""
        return int(self._ask("POST", self._path(), {"ids": []}).get("node_bytes_max", SMALL_RESULT_BYTES))

    def _results(self, response: Any) -> dict[str, Stored]:
        """Leaves out a result whose pieces have expired."""
        found = {}
        for one in response["results"]:
            keys = _pieces_of(one)
            if len(pieces := self.read(keys)) == len(keys):
                payload = b"".join(pieces[key].payload for key in keys) if keys else payload_of(one)
                found[one["id"]] = Stored(payload, one["version"])
        return found

    def _path(self, *key: str) -> str:
        return path_of("warren", "results", self._api.address.vhost, self._queue, *key)

    def _ask(self, method: str, path: str, body: object = None, wait: float = 0) -> Any:
        status, response = self._api.ask(method, path, body, wait)
        if status < 300 or status == 409:
            return response
        reason = reason_of(status, response)
        if status == 404 or "x-track" in reason:
            raise NoResults(
                f"Queue '{self._queue}' at {self._api.address} stores no results: {reason}. "
                "It must exist and have x-track, and the user must be able to read it."
            )
        raise WarrenError(f"{self._api.address} has refused a request for results: {reason}")


def _pieces_of(result: dict[str, Any]) -> list[str]:
    return list(json.loads(payload_of(result))) if result.get("content_type") == IN_PIECES else []


def payload_of(result: dict[str, Any]) -> bytes:
    text: str = result["payload"]
    return b64decode(text) if result["payload_encoding"] == "base64" else text.encode()
