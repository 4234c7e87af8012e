"""A guard is an object that intercepts Celery's calls to any result backend, during one task or worker callback.

Each method of the guard replaces the backend's method of the same name, and gets the original as its first argument.
"""

from collections.abc import Callable, Iterator
from contextlib import contextmanager
from contextvars import ContextVar
from functools import partial
from typing import Any

_GUARDED = (
    "store_result",
    "mark_as_retry",
    "mark_as_done",
    "mark_as_failure",
    "on_chord_part_return",
    "set_chord_size",
    "save_group",
    "ensure_chords_allowed",
    "apply_chord",
    "chord_error_from_stack",
)

current_guard: ContextVar[object] = ContextVar("guard", default=None)


def _call(name: str, method: Callable[..., Any], /, *args: Any, **kwargs: Any) -> Any:
    own = getattr(current_guard.get(), name, None)
    return own(method, *args, **kwargs) if own else method(*args, **kwargs)


@contextmanager
def guarded(backend: Any, guard: object) -> Iterator[None]:
    """Installs `guard` for this block. Patches the backend instance, because other applications share its class."""
    if "has_warren" not in vars(backend):
        backend.has_warren = True
        for name in _GUARDED:
            setattr(backend, name, partial(_call, name, getattr(backend, name)))
    token = current_guard.set(guard)
    try:
        yield
    finally:
        current_guard.reset(token)
