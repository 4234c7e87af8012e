"""Celery kills a process at the hard time limit of its task, even if that task has already returned."""

import math
import signal
import threading
import time
from collections.abc import Iterator
from contextlib import contextmanager
from typing import Any

from billiard.process import current_process

# A call may use this share of the time that is left.
SHARE = 0.8


class TimeIsUp(Exception):
    """A call was interrupted."""


def time_limit_of(task: Any, request: dict[str, Any]) -> float:
    """The hard limit in seconds. It is infinite outside the prefork pool."""
    process = current_process()
    if process.name == "MainProcess" or threading.current_thread() is not threading.main_thread():
        return math.inf
    own, _ = request.get("timelimit") or (None, None)
    return float(own or task.time_limit or request.get("warren_time_limit") or math.inf)


@contextmanager
def interrupted_before(end: float) -> Iterator[None]:
    """Raises `TimeIsUp` in the block before this monotonic time. A timer that is already set stays as it is."""
    seconds = SHARE * (end - time.monotonic())
    if not 0 < seconds < math.inf or not hasattr(signal, "setitimer") or signal.getitimer(signal.ITIMER_REAL)[0]:
        yield
        return

    def interrupt(*_: Any) -> None:
        raise TimeIsUp("no answer within the time limit of the task")

    earlier = signal.signal(signal.SIGALRM, interrupt)
    signal.setitimer(signal.ITIMER_REAL, seconds)
    try:
        yield
    finally:
        signal.setitimer(signal.ITIMER_REAL, 0)
        signal.signal(signal.SIGALRM, earlier)
