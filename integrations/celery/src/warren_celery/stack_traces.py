"""Formats the stack trace of a failed task for the header `x-failure-trace`, which the worker sends to the broker."""

import traceback
from typing import Any

HEADER = "x-failure-trace"
# The broker keeps at most 8 KiB of a stack trace. Each stack frame and each error text is cut to `PART_BYTES_MAX`, so
# that one long part does not crowd out the rest.
BYTES_MAX = 8 * 1024
PART_BYTES_MAX = 2 * 1024
# The smallest AMQP frame size at which the worker adds failure headers. All headers of a message must fit into one
# frame, or the broker closes the connection.
FRAME_BYTES_MIN = 4 * BYTES_MAX
# The key that is set in a task's request if the connection's frame size is below `FRAME_BYTES_MIN`. The pool process
# then sends no stack trace and no failure headers.
SMALL_FRAMES = "warren_small_frames"


def has_small_frames(message: Any) -> bool:
    frame_max = getattr(getattr(message.channel, "connection", None), "frame_max", None)
    return isinstance(frame_max, int) and frame_max < FRAME_BYTES_MIN


def stack_trace_of(error: object) -> str | None:
    """Returns the last `BYTES_MAX` bytes of the error's traceback, with causes. None if the error was never raised."""
    if not isinstance(error, BaseException) or error.__traceback__ is None:
        return None
    try:
        parts = traceback.format_exception(error)
    except Exception:
        # Send no stack trace: an error in formatting must not keep the task's own failure from being reported.
        return None
    lines = [part.rstrip("\n").encode(errors="replace")[:PART_BYTES_MAX] for part in parts]
    return b"\n".join(lines)[-BYTES_MAX:].decode(errors="ignore")
