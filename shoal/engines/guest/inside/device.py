"""Lets code inside the guest talk to the patched guest kernel, and to the Shoal process outside the guest.

It uses the device /dev/seeded, which ../patch/host.c implements.
"""

import fcntl
import os
import struct
from typing import cast

import msgspec

from shoal.engines.guest.messages import (
    LENGTH,
    MARK,
    Deployed,
    KernelStatus,
    Message,
    MissingKernelFeature,
    Play,
    Request,
    encode_frame,
)
from shoal.system.decoding import prepared

STATUS, WAIT_FOR_STOP, MISSING, BRANCH, END_BRANCH = 0x5301, 0x5302, 0x5304, 0x5305, 0x5306
RNDRESEEDCRNG = 0x5207
MISSING_MAX = 256
_MISSING = struct.Struct("<8x2Q16s96s")
_STATUS = struct.Struct("<5Q16s72s")


class GuestToHostConnection:
    """Connects code in the guest to the Shoal process outside it, and to the patched guest kernel.

    It uses the device /dev/seeded. While a call waits for the outside process, the whole guest is suspended,
    and no virtual time passes.
    """

    def __init__(self) -> None:
        self._file = os.open("/dev/seeded", os.O_RDWR)

    def send(self, message: Message) -> None:
        """Send a message to the Shoal process outside the guest."""
        os.write(self._file, encode_frame(message))

    def receive(self) -> Request:
        """Wait for the next request from the Shoal process outside the guest, and return it."""
        (size,) = LENGTH.unpack(self._read_exactly(len(MARK) + LENGTH.size).removeprefix(MARK))
        return cast(Request, msgspec.msgpack.decode(self._read_exactly(size), type=prepared(Request)))

    def snapshot_and_await_play_request(self) -> Play:
        """Mark the point at which the guest can be snapshotted, then wait for a request to play a scenario.

        Return the request, after reseeding the kernel's random number generator with its seed. Like fork(),
        this call can return more than once: every run that is restored from the snapshot continues here.
        """
        self.send(Deployed())
        fcntl.ioctl(self._file, BRANCH)
        asked = self.receive()
        assert isinstance(asked, Play), "queue_play_request sends it with the kernel's order"
        with open("/dev/urandom", "wb", buffering=0) as pool:  # random(4)
            pool.write(asked.seed.to_bytes(8))
            fcntl.ioctl(pool, RNDRESEEDCRNG)
        return asked

    def restore_snapshot(self) -> None:
        """End the current run, and roll the whole guest back to its snapshot.

        If the guest has no snapshot, this method simply returns.
        """
        fcntl.ioctl(self._file, END_BRANCH)

    def kernel_status(self, origin: float) -> KernelStatus:
        """Return the kernel's hash of all system calls so far, with its counters.

        Times are reported relative to ``origin``, the monotonic time at which the scenario began.
        """
        filled = fcntl.ioctl(self._file, STATUS, bytes(_STATUS.size))
        fingerprint, calls, faults, forced, at_ns, *names = _STATUS.unpack(filled)
        thread, host = map(_decode_c_string, names)
        first = f'"{thread}" on {host}, at {at_ns / 1e9 - origin:.3f} s' if forced else ""
        return KernelStatus(f"{fingerprint:016x}", calls, faults, forced, first)

    def missing_kernel_features(self, origin: float) -> tuple[MissingKernelFeature, ...]:
        """Return the kernel features that containers have tried to use, but that the guest kernel lacks.

        Times in the result are relative to ``origin``, the monotonic time at which the scenario began.
        """
        table = bytearray(_MISSING.size * MISSING_MAX)
        fcntl.ioctl(self._file, MISSING, table)
        return tuple(
            MissingKernelFeature(
                _decode_c_string(what),
                _decode_c_string(program),
                error,
                fatal_ns / 1e9 - origin if fatal_ns else None,
            )
            for error, fatal_ns, program, what in _MISSING.iter_unpack(table)
            if error
        )

    def wait_for_debug_stop(self, origin: float) -> None:
        """Block until it is time to pause the run and open the debug prompt.

        The pause time was passed to the kernel at boot. It is relative to ``origin``, the monotonic time at
        which the scenario began.
        """
        fcntl.ioctl(self._file, WAIT_FOR_STOP, struct.pack("<Q", round(origin * 1e9)))

    def _read_exactly(self, size: int) -> bytes:
        data = bytearray()
        while len(data) < size:
            data += os.read(self._file, min(size - len(data), 1 << 16))
        return bytes(data)


def _decode_c_string(field: bytes) -> str:
    """Decode a NUL-terminated string from a container, replacing unprintable characters with "?"."""
    text = field.partition(b"\0")[0].decode(errors="replace")
    return "".join(character if character.isprintable() else "?" for character in text)
