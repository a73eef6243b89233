"""Socket errors: OSErrors with Linux's errno values and messages."""

from __future__ import annotations

import errno
import os


def os_error(number: int) -> OSError:
    """Return an OSError for an errno, with the system's message; Python picks the subclass."""
    return OSError(number, os.strerror(number))


class MessageTooLong(OSError):
    """EMSGSIZE; ``mtu`` is the largest size in bytes that fits."""

    def __init__(self, mtu: int) -> None:
        super().__init__(errno.EMSGSIZE, os.strerror(errno.EMSGSIZE))
        self.mtu = mtu
