"""The ways in which a task can end that Celery does not expect. Each becomes a usual failure of that task."""

import inspect
import pickle
from collections.abc import Callable
from typing import Any

from celery.exceptions import Reject, Retry, WorkerShutdown, WorkerTerminate

from . import internals
from .reasons import named, text_of

# Pools of green threads end a task with exceptions of these packages.
_GREEN = ("greenlet", "gevent", "eventlet")


def as_error(raised: BaseException) -> Exception:
    """`SystemExit` and its like would end the process. Raises them again if the worker has caused them."""
    if isinstance(raised, Exception):
        return raised
    is_green = type(raised).__module__.partition(".")[0] in _GREEN
    if is_green or isinstance(raised, (WorkerShutdown, WorkerTerminate)) or internals.is_terminating():
        raise raised
    return RuntimeError(f"the task has ended with {named(raised)}").with_traceback(raised.__traceback__)


def ensure_run(function: Callable[..., Any], value: Any) -> None:
    """Fails if the call has only made a coroutine or a generator. A plain function that returns one has run."""
    if inspect.iscoroutine(value):
        kind, is_new = "an async function", inspect.getcoroutinestate(value) == inspect.CORO_CREATED
    elif inspect.isgenerator(value):
        kind, is_new = "a generator", inspect.getgeneratorstate(value) == inspect.GEN_CREATED
    else:
        kind, is_new = "an async generator", inspect.isasyncgen(value)
    if is_new and _is_deferred(inspect.unwrap(function, stop=_is_deferred)):
        getattr(value, "close", lambda: None)()
        raise TypeError(f"the task is {kind}, so Celery has not run its code: call it from a plain function")


def _is_deferred(function: Callable[..., Any]) -> bool:
    kinds = inspect.iscoroutinefunction, inspect.isgeneratorfunction, inspect.isasyncgenfunction
    return any(is_kind(function) for is_kind in kinds)


def portable(outcome: Any) -> Any:
    """A failure that the main process cannot unpickle would end it. Its text then takes the place of the error."""
    try:
        pickle.loads(pickle.dumps(outcome.retval))
    except Exception:
        error = outcome.info.retval
        if isinstance(error, Reject):
            return internals.traced_failure(Reject(text_of(error.reason), error.requeue))
        if isinstance(error, Retry):
            return internals.traced_failure(Retry(exc=error.exc and RuntimeError(named(error.exc)), when=error.when))
        return internals.traced_failure(RuntimeError(named(error)))
    return outcome
