"""Pauses logins after a refused password, because LDAP directories lock an account after a few wrong passwords.

The refusals are kept in shared memory, so a worker and its forked processes together make only one attempt per pause.
"""

import mmap
import struct
import time
from collections.abc import Callable
from functools import cache
from hashlib import sha256
from typing import Any

from amqp import AccessRefused

from . import internals

# How long logins pause after the first refusal of a password, after the second, and after each further refusal.
PAUSES_SECONDS = (60.0, 300.0, 900.0)
# The size of the hash table of refused logins. If two logins share a slot, the later refusal replaces the earlier.
SLOTS = 256
NOT_TRIED = "the password was refused, and is not tried again yet"
# The error text with which Warren and RabbitMQ refuse a wrong password over AMQP. If the password is right, but the
# login is refused for another reason, Warren uses a different text.
WRONG_PASSWORD = "Login was refused"

# One slot of the table of refused logins: the login's digest, its number of refusals, and the end of its pause.
_SLOT = struct.Struct("16sId")
_memory = mmap.mmap(-1, SLOTS * _SLOT.size)


class Login:
    """Tracks the refusals of one login. `parts` identify the login: the server, the user and the password."""

    def __init__(self, *parts: object) -> None:
        digest = sha256(repr(parts).encode()).digest()
        self._digest, self._at = digest[:16], digest[16] % SLOTS * _SLOT.size

    def _read(self) -> tuple[int, float]:
        digest, refusals, end = _SLOT.unpack_from(_memory, self._at)
        return (refusals, end) if digest == self._digest else (0, 0.0)

    def _pause(self, refusals: int, seconds: float) -> None:
        _SLOT.pack_into(_memory, self._at, self._digest, refusals, time.monotonic() + seconds)

    def may_try(self) -> bool:
        """Returns False while the pause after a refused password lasts, and True otherwise.

        The first caller after a pause gets True and starts another pause, so that only one process tries the password.
        """
        refusals, end = self._read()
        if time.monotonic() < end:
            return False
        if refusals:
            self._pause(refusals + 1, PAUSES_SECONDS[0])
        return True

    def refused(self) -> None:
        refusals = self._read()[0] or 1
        self._pause(refusals, PAUSES_SECONDS[min(refusals, len(PAUSES_SECONDS)) - 1])

    def accepted(self) -> None:
        if self._read()[0]:
            _SLOT.pack_into(_memory, self._at, b"", 0, 0.0)


@cache
def pause_refused_connections() -> None:
    """Patches py-amqp so that, for a while after a refused password, connecting fails without asking the broker.

    Otherwise a worker would try the wrong password again for each task that it publishes.
    """

    def connect(original: Callable[..., Any], connection: Any, *args: Any, **kwargs: Any) -> Any:
        given = [getattr(one, part, None) for one in connection.authentication for part in ("username", "password")]
        # Skip the pause for an open connection, and for a login without a password (by client certificate).
        if connection.connected or not any(given):
            return original(connection, *args, **kwargs)
        login = Login(connection.host, *given)
        if not login.may_try():
            raise AccessRefused(f"{connection.host}: {NOT_TRIED}")
        try:
            result = original(connection, *args, **kwargs)
        except AccessRefused as error:
            if WRONG_PASSWORD in str(error):
                login.refused()
            raise
        login.accepted()
        return result

    internals.wrap_connecting(connect)
