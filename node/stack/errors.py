"""Socket errors: OSErrors with Linux's errno values and messages."""

import errno
import os


def os_error(number: int) -> OSError:
    """Return the exception that Python raises for an errno, such as BrokenPipeError for EPIPE."""
    return OSError(number, os.strerror(number))


class MessageTooLong(OSError):
    """The OSError (EMSGSIZE) for a packet that is too large to send. ``mtu`` is the size limit in bytes."""

    def __init__(self, mtu: int) -> None:
        super().__init__(errno.EMSGSIZE, os.strerror(errno.EMSGSIZE))
        self.mtu = mtu
