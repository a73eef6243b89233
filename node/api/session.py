"""Copies input and output between a client and a program, for `docker attach` and `docker exec`.

A session ends when the program's output ends, when the user types the detach keys (by default ctrl-p ctrl-q),
or when the client disconnects. A client that closes only its input (half-close) still gets all output.
"""

import asyncio
from dataclasses import dataclass

from ..errors import InvalidParameter, NodeError
from ..tasks import start_task
from .backend import AttachedTerminal
from .frames import encode_frame
from .http import RawClientConnection

DETACH_DEFAULT = b"\x10\x11"
KEYS_MAX = 16

_CONTROL = {
    f"ctrl-{letter}": bytes([number]) for number, letter in enumerate("@abcdefghijklmnopqrstuvwxyz[\\]^_")
}


def parse_detach_keys(text: str) -> bytes:
    """Convert a `--detach-keys` value such as "ctrl-p,ctrl-q" to the bytes that a terminal sends.

    Raises InvalidParameter if the value is invalid.
    """
    if not text:
        return DETACH_DEFAULT
    names = text.split(",")
    keys = b"".join(_CONTROL.get(name) or _encode_ascii_key(name) for name in names)
    if len(keys) != len(names) or len(keys) > KEYS_MAX:
        raise InvalidParameter(f"Invalid detach keys ({text}) provided")
    return keys


def _encode_ascii_key(name: str) -> bytes:
    return name.encode() if len(name) == 1 and name.isascii() else b""


class DetachKeyScanner:
    """Watches a user's input for the key sequence that detaches from a container, such as ctrl-p ctrl-q.

    Keys that could be the start of the sequence are buffered until it is clear whether they are.
    """

    def __init__(self, keys: bytes) -> None:
        self._keys = keys
        self._seen = 0

    def scan_input(self, data: bytes) -> tuple[bytes, bool]:
        """Scan a chunk of the user's input for the detach key sequence.

        Return the bytes to pass to the program, and whether the sequence was completed. Any input after the
        sequence is discarded.
        """
        passed = bytearray()
        for byte in data:
            if byte != self._keys[self._seen]:
                passed += self._keys[: self._seen]
                self._seen = 0
            if byte == self._keys[self._seen]:
                self._seen += 1
                if self._seen == len(self._keys):
                    return bytes(passed), True
            else:
                passed.append(byte)
        return bytes(passed), False


@dataclass(frozen=True, slots=True)
class AttachSessionOptions:
    """The settings of one attach or exec session."""

    tty: bool
    stdin: bool
    streams: tuple[int, ...]
    """The streams that the user wants: STDOUT, STDERR."""
    detach_keys: bytes
    """The detach key sequence. As in Docker, it applies only with a TTY."""
    framed: bool = True
    """Whether output chunks get multiplexing headers; with a TTY they never do."""


async def run_attach_session(
    connection: RawClientConnection, terminal: AttachedTerminal, options: AttachSessionOptions
) -> None:
    """Relay input and output between a client and a program, for `docker attach` or `docker exec`.

    Returns when the output ends, or when the client detaches or disconnects. The caller must close
    ``terminal``.
    """
    output_task = start_task(
        _copy_output(connection, terminal, options), "output", raises=(OSError, NodeError)
    )
    input_task = start_task(_copy_input(connection, terminal, options), "input", raises=(OSError, NodeError))
    try:
        await asyncio.wait((output_task, input_task), return_when=asyncio.FIRST_COMPLETED)
    finally:
        input_task.cancel()
        output_task.cancel()
        ended = await asyncio.gather(output_task, input_task, return_exceptions=True)
    for outcome in ended:
        if isinstance(outcome, Exception) and not isinstance(outcome, ConnectionError):
            raise outcome


async def _copy_output(
    connection: RawClientConnection, terminal: AttachedTerminal, options: AttachSessionOptions
) -> None:
    """Send the program's output to the user, until it ends."""
    async for output in terminal:
        if options.tty:
            await connection.write(output.data)
        elif output.stream in options.streams:
            await connection.write(encode_frame(output) if options.framed else output.data)


async def _copy_input(
    connection: RawClientConnection, terminal: AttachedTerminal, options: AttachSessionOptions
) -> None:
    """Send the user's input to the program, until the user detaches or disconnects."""
    keys = DetachKeyScanner(options.detach_keys)
    while data := await connection.read():
        detached = False
        if options.tty:
            data, detached = keys.scan_input(data)
        if options.stdin and data:
            await terminal.write(data)
        if detached:
            return
    if (
        options.stdin and not options.tty
    ):  # with a TTY, EOF leaves stdin open (moby: container/stream/attach.go)
        terminal.close_stdin()
    await connection.wait_for_disconnect()
