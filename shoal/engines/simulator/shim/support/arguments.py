"""Validates the arguments of socket calls, with the same errors as the C functions that the shim replaces."""

from __future__ import annotations

from typing import Any

INT_MAX = (1 << 31) - 1


def c_int(value: Any) -> int:
    """Convert a value to an int that fits a C int. Raises TypeError, OverflowError."""
    if not hasattr(value, "__index__"):
        raise TypeError(f"'{type(value).__name__}' object cannot be interpreted as an integer")
    number = int(value.__index__())
    if not -INT_MAX - 1 <= number <= INT_MAX:
        raise OverflowError("Python int too large to convert to C int")
    return number


def buffer_size(value: Any, call: str) -> int:
    """Return ``value`` as a non-negative buffer size. Raises TypeError, ValueError.

    ``call`` is the name of the socket method, for the error message.
    """
    if not hasattr(value, "__index__"):
        raise TypeError(f"'{type(value).__name__}' object cannot be interpreted as an integer")
    number = int(value.__index__())
    if number < 0:
        raise ValueError(f"negative buffersize in {call}")
    return number


def byte_view(data: Any) -> memoryview:
    """Return a byte view of a bytes-like object. Raises TypeError."""
    try:
        return memoryview(data).cast("B")
    except TypeError:
        raise TypeError(f"a bytes-like object is required, not '{type(data).__name__}'") from None


def validate_ancillary_data(items: Any) -> None:
    """Raise TypeError unless each item is valid ancillary data: a tuple (level, type, data)."""
    for item in items:
        if not isinstance(item, tuple) or len(item) != 3:
            raise TypeError("[sendmsg() argument 2] must be a sequence of 3 items")
        c_int(item[0]), c_int(item[1]), byte_view(item[2])


def writable_view(buffer: Any) -> memoryview:
    """Return a writable byte view of a receive buffer. Raises TypeError."""
    bytes_of = byte_view(buffer)
    if bytes_of.readonly:
        raise TypeError(f"a read-write bytes-like object is required, not '{type(buffer).__name__}'")
    return bytes_of
