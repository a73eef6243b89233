"""Hands a program's calls that name the address of a socket to its tracer, and reads those addresses."""

import errno
import os
import struct
from collections.abc import Iterator
from typing import NamedTuple

from . import seccomp
from .tracing import HeldCall


class _Numbers(NamedTuple):
    connect: int
    sendto: int
    sendmsg: int
    sendmmsg: int


_NUMBERS = {
    0xC000_003E: _Numbers(42, 44, 46, 307),
    0x4000_0003: _Numbers(362, 369, 370, 345),
    0xC000_00B7: _Numbers(203, 206, 211, 269),
    0x4000_0028: _Numbers(283, 290, 296, 374),
}
"""The numbers on x86-64, x86, AArch64 and ARM, by AUDIT_ARCH."""
_IO_URING_SETUP = 425
"""A ring connects and sends without system calls. Libraries fall back to those if they get no ring."""
_ADDRESS_BYTES_MAX, _VECTOR_MAX = 128, 1024
_MESSAGE_WORDS = 8
"""The size of an mmsghdr. It begins with a msghdr: address, its length, pieces, and their count."""


def build_filter() -> bytes:
    """Return the seccomp filter."""
    return seccomp.build_filter_by_architecture(
        {
            architecture: [
                seccomp.trace_call(numbers.connect),
                seccomp.trace_call_unless_zero(numbers.sendto, position=5),  # send(2) has no address
                seccomp.trace_call(numbers.sendmsg),
                seccomp.trace_call(numbers.sendmmsg),
                seccomp.fail_call(_IO_URING_SETUP, errno.ENOSYS),
            ]
            for architecture, numbers in _NUMBERS.items()
        }
    )


def addresses_of(call: HeldCall) -> Iterator[bytes]:
    """Yield each sockaddr that a call names. Raises OSError, OverflowError and struct.error."""
    numbers, arguments = _NUMBERS[call.architecture], call.arguments
    if call.number == numbers.connect:
        places = [arguments[1:3]]
    elif call.number == numbers.sendto:
        places = [arguments[4:6]]
    else:
        count = min(arguments[2] & 0xFFFF_FFFF, _VECTOR_MAX) if call.number == numbers.sendmmsg else 1
        step = _MESSAGE_WORDS * call.word_bytes
        places = [_read_words(call, arguments[1] + index * step, 2) for index in range(count)]
    for pointer, length in places:
        if pointer:
            yield _read(call, pointer, min(length & 0xFFFF_FFFF, _ADDRESS_BYTES_MAX))


def result_without_server(call: HeldCall, *, is_udp: bool) -> int:
    """Return the result of a call at whose address nobody listens. A single datagram just gets lost."""
    numbers = _NUMBERS[call.architecture]
    if is_udp and call.number == numbers.sendto:
        return call.arguments[2]
    if is_udp and call.number == numbers.sendmsg:
        pieces, count = _read_words(call, call.arguments[1], 4)[2:]
        return sum(_read_words(call, pieces, 2 * min(count, _VECTOR_MAX))[1::2])
    return -errno.ECONNREFUSED


def _read_words(call: HeldCall, pointer: int, count: int) -> tuple[int, ...]:
    word = "Q" if call.word_bytes == 8 else "I"
    return struct.unpack(f"={count}{word}", _read(call, pointer, count * call.word_bytes))


def _read(call: HeldCall, pointer: int, size: int) -> bytes:
    with open(f"/proc/{call.thread}/mem", "rb", buffering=0) as memory:
        return os.pread(memory.fileno(), size, pointer)
