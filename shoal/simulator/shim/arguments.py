"""Checks what programs pass to sockets, with the errors of the functions in C that this package replaces."""

from __future__ import annotations

from typing import Any

INT_MAX = (1 << 31) - 1


def c_int(value: Any) -> int:
    """Return a number that fits into an int of C. Raises TypeError, OverflowError."""
    if not hasattr(value, "__index__"):
        raise TypeError(f"'{type(value).__name__}' object cannot be interpreted as an integer")
    number = int(value.__index__())
    if not -INT_MAX - 1 <= number <= INT_MAX:
        raise OverflowError("Python int too large to convert to C int")
    return number


def size(value: Any, call: str) -> int:
    """Return how many bytes a program wants to receive. Raises TypeError, ValueError."""
    if not hasattr(value, "__index__"):
        raise TypeError(f"'{type(value).__name__}' object cannot be interpreted as an integer")
    number = int(value.__index__())
    if number < 0:
        raise ValueError(f"negative buffersize in {call}")
    return number


def view(data: Any) -> memoryview:
    """Return the bytes of what a program sends. Raises TypeError."""
    try:
        return memoryview(data).cast("B")
    except TypeError:
        raise TypeError(f"a bytes-like object is required, not '{type(data).__name__}'") from None


def check_ancillary(items: Any) -> None:
    """Raise TypeError if these are no ancillary data: (level, type, data) each."""
    for item in items:
        if not isinstance(item, tuple) or len(item) != 3:
            raise TypeError("[sendmsg() argument 2] must be a sequence of 3 items")
        c_int(item[0]), c_int(item[1]), view(item[2])


def writable_view(buffer: Any) -> memoryview:
    """Return the bytes of what a program receives into. Raises TypeError."""
    bytes_of = view(buffer)
    if bytes_of.readonly:
        raise TypeError(f"a read-write bytes-like object is required, not '{type(buffer).__name__}'")
    return bytes_of
