"""A failure reports the type and the text of its exception, and no object that the exception carries.

The error of an HTTP client often has the request among its arguments, with the header `Authorization`, although its
text names only the status. Python's `repr` prints all arguments. Celery uses it for an exception that cannot be
pickled, in the texts of `Retry` and `Reject`, and for stored results. From there, the header would reach reasons,
stack traces and results, which operators and other programs read.
"""

import sys
from contextlib import suppress
from functools import reduce
from typing import Any

from celery.utils.serialization import UnpickleableExceptionWrapper
from kombu.utils.encoding import safe_repr

from . import internals
from .internals import Call
from .reasons import text_of

# The key that marks a stored exception whose only argument is the text of the original.
TEXT_ONLY = "warren_text_only"


def carries_objects(error: BaseException) -> bool:
    """Whether the error has an argument that its text does not show, other than a string or a number."""
    if isinstance(error, UnpickleableExceptionWrapper):
        return False
    text = text_of(error)
    return any(not isinstance(one, str | int | float | None) and safe_repr(one) not in text for one in error.args)


def _described(error: BaseException) -> str:
    """Replaces `repr`."""
    return f"{type(error).__name__}({text_of(error)!r})"


def stored_as_text(error: BaseException) -> dict[str, Any]:
    """The form in which Celery stores an exception, without its arguments."""
    kind = type(error)
    stored = {"exc_type": kind.__qualname__, "exc_module": kind.__module__, "exc_message": [text_of(error)]}
    return {**stored, TEXT_ONLY: True}


def restored_from_text(stored: dict[str, Any]) -> BaseException | None:
    """An instance of the stored class, whose own methods would miss the arguments. None if this process lacks it."""
    with suppress(KeyError, AttributeError, TypeError):
        kind: Any = reduce(getattr, stored["exc_type"].split("."), sys.modules[stored["exc_module"]])
        if issubclass(kind, BaseException):
            plain = {name: getattr(BaseException, name) for name in ("__init__", "__str__", "__repr__")}
            error: BaseException = type(kind.__name__, (kind,), plain)(*stored["exc_message"])
            return error
    return None


def hide_arguments() -> None:
    def nearest_class(find: Call, error: BaseException, *more: Any, **options: Any) -> Any:
        """A base class, built from the same arguments, would print them in its text."""
        nearest = find(error, *more, **options)
        return None if carries_objects(error) and text_of(nearest) != text_of(error) else nearest

    def wrapper_of(_: Call, error: BaseException) -> Any:
        kind, arguments = type(error), [text_of(error)] if carries_objects(error) else error.args
        wrapper = UnpickleableExceptionWrapper(kind.__module__, kind.__name__, arguments, _described(error))
        return wrapper.with_traceback(error.__traceback__)

    def init_retry(init: Call, retry: Any, message: Any = None, exc: Any = None, *more: Any, **options: Any) -> None:
        init(retry, message, exc, *more, **options)
        if isinstance(exc, BaseException):
            retry.excs = _described(exc)

    def text_of_reject(original: Call, reject: Any) -> Any:
        return _described(reject.reason) if isinstance(reject.reason, BaseException) else original(reject)

    internals.wrap_exception_texts(nearest_class, wrapper_of, init_retry, text_of_reject)
