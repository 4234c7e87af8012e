"""The dead letter of a task that has returned, and whose next steps were not sent.

The worker saves a note as the progress of the message before it rejects it. The broker keeps progress with a dead
letter, and delivers it in a header after a redrive or a move. The note has the task's value, or the key under which the
result backend has a large one, or the reason why it is lost. It also counts the next steps that were sent.

The reason of the failure shows that the task has returned, too: the broker can refuse a note, and a stored dead
letter from before release 1.0 has none.
"""

import json
import zlib
from base64 import b64decode, b64encode
from contextlib import suppress
from typing import Any

from celery import states, uuid
from celery.backends.base import DisabledBackend
from celery.exceptions import CeleryError
from kombu.serialization import dumps, loads, prepare_accept_content
from kombu.utils.encoding import ensure_bytes

from .ids import RESTARTED, SENT_BACK, header_of
from .reasons import ITSELF, RAISED, named

PROGRESS = "x-progress"
# The key that tells a note from other progress.
NOTE = "warren_returned"
# The broker's limit for progress is 4 KiB. The rest is for the other fields of the note.
VALUE_LENGTH_MAX = 3800
WHY_LENGTH_MAX = 300
# The text of `NextStepNotSent` begins with these words, which operators see as the reason.
HAS_SUCCEEDED = f"{ITSELF}, and deleting it loses its next steps"
_REASONS = ITSELF, f"{RAISED}NextStepNotSent: {ITSELF}"

Note = dict[str, Any]


class NextStepNotSent(CeleryError):
    """A task has succeeded, but its chain, chord or callback could not go on."""

    # Stored failures name this module, so readers must find the class there.
    __module__ = "warren_celery.attempts"


class LostValue(Exception):
    """The text is the reason."""


def note_in(request: Any) -> Note | None:
    """None if the task has not returned before."""
    if progress := header_of(request, PROGRESS):
        with suppress(ValueError, TypeError, KeyError):
            return dict(json.loads(progress)[NOTE])
    sent_back = header_of(request, SENT_BACK)
    reasons = [one.get("failure") for one in sent_back if isinstance(one, dict)] if isinstance(sent_back, list) else []
    if any(str(one).startswith(_REASONS) for one in [header_of(request, "x-failure-reason"), *reasons]):
        return {"lost": "its worker has saved none"}
    return None


def progress_of(note: Note, sent: int) -> bytes:
    return json.dumps({NOTE: {**note, "sent": sent}}).encode()


def steps_sent(note: Note, request: Any) -> int:
    """The number of publishes that are left out. An edit may have changed them, and a linked chord gets new ids."""
    is_same = note.get("restarted") == header_of(request, RESTARTED) and "celery.chord" not in repr(request.callbacks)
    return int(note.get("sent", 0)) if is_same else 0


def keep(task: Any, value: Any) -> Note:
    """A next step may use pickle if the application accepts it, and JSON would change the value."""
    accepts_pickle = "application/x-python-serialize" in prepare_accept_content(task.app.conf.accept_content)
    content_type, encoding, data = dumps([value], "pickle" if accepts_pickle else task.serializer)
    text = b64encode(zlib.compress(ensure_bytes(data))).decode()
    note = {"type": content_type, "encoding": encoding}
    if len(text) <= VALUE_LENGTH_MAX:
        return {**note, "value": text}
    if isinstance(task.backend, DisabledBackend) or not task.backend.persistent:
        raise LostValue(f"it has more than {VALUE_LENGTH_MAX * 3 // 4} bytes, and no result backend keeps it")
    key = uuid()
    task.backend.store_result(key, text, states.SUCCESS)
    return {**note, "key": key}


def lost(error: BaseException) -> Note:
    why = str(error) if isinstance(error, LostValue) else named(error)
    return {"lost": why.encode("ascii", "replace").decode()[:WHY_LENGTH_MAX]}


def value_in(note: Note, task: Any) -> Any:
    if "lost" in note:
        raise LostValue(note["lost"])
    text = note.get("value") or task.backend.get_task_meta(note["key"])["result"]
    if not isinstance(text, str):
        raise LostValue("the result backend no longer has it")
    accepted = prepare_accept_content(task.app.conf.accept_content)
    return loads(zlib.decompress(b64decode(text)), note["type"], note["encoding"], accept=accepted)[0]
