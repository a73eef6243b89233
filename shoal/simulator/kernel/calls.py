"""The calls of programs. A message has those that need no answer, and then the one that is answered.

A program is not trusted: what does not fit into these types ends it.
"""

from __future__ import annotations

from typing import Annotated, Literal

import msgspec
from msgspec import Meta

MESSAGE_BYTES_MAX = 1 << 18
DATA_BYTES_MAX = 32_768
"""What one call carries. An answer carries more than one piece, up to ANSWER_DATA_BYTES_MAX."""
ANSWER_DATA_BYTES_MAX = 131_072

STREAM, DATAGRAM = 1, 2
SHUT_READING = 0
READABLE, WRITABLE, FINISHED, ENDED = 1, 2, 4, 8
"""See shoal/simulator/shim/simulation.py."""

Data = Annotated[bytes, Meta(max_length=DATA_BYTES_MAX + 32_768)]
Port = Annotated[int, Meta(ge=0, le=65_535)]
Path = Annotated[str, Meta(max_length=4096, pattern=r"\A(?!(?:.*/)?\.\.(?:/|\Z))[\x01-\xff]*\Z")]
"""It has a character for each byte, and does not lead out of the container's folder."""
Name = Annotated[str, Meta(max_length=255, pattern=r"\A[^\x00]*\Z")]
Host = Annotated[str, Meta(pattern=r"\A(?:(?:25[0-5]|2[0-4]\d|1?\d?\d)(?:\.(?!\Z)|\Z)){4}\Z")]
"""An IPv4 address."""


class Call(msgspec.Struct, frozen=True, array_like=True, forbid_unknown_fields=True, gc=False):
    """The base of all calls."""


class ChannelCall(Call, frozen=True):
    """A call about one channel: a socket, the input (0), or a question about a name."""

    channel: int


class Nothing(Call, frozen=True, tag="nothing"):
    """Only the calls before it matter."""


class Wait(Call, frozen=True, tag="wait"):
    """All threads wait until there is news, or until this time."""

    until: float | None


class Exit(Call, frozen=True, tag="exit"):
    """The program ends."""

    code: int


class Output(Call, frozen=True, tag="output"):
    """The program writes to standard output or error."""

    stream: Literal[1, 2]
    data: Data


class Handles(Call, frozen=True, tag="handles"):
    """The program has a handler for a signal now, or ignores it; or it has none any more."""

    signal: Annotated[int, Meta(ge=1, le=64)]
    is_handled: bool


class Synced(Call, frozen=True, tag="synced"):
    """See fsync(2); without a path, sync(2)."""

    path: Path


class Emptied(Call, frozen=True, tag="emptied"):
    """The program begins to write a file anew."""

    path: Path


class Unlinked(Call, frozen=True, tag="unlinked"):
    """The program has removed a file that it had synced under this name, and that is on the disk at once."""

    path: Path


class WritesRefused(Call, frozen=True, tag="writes_refused"):
    """So many more writes have failed because the disk is full."""

    count: Annotated[int, Meta(gt=0, lt=1 << 32)]


class SyncsItself(Call, frozen=True, tag="syncs_itself"):
    """From now on, the program syncs this file after each write, and files with a longer name."""

    path: Path


class Inode(Call, frozen=True, tag="inode"):
    """The program has met the file that it knows by this key. The result is the number that it sees."""

    number: Annotated[int, Meta(ge=0)]


class Resolve(ChannelCall, frozen=True, tag="resolve"):
    """The program wants the addresses of a name."""

    name: Name


class NameOf(ChannelCall, frozen=True, tag="name_of"):
    """The program wants the name of an address."""

    address: Host


class OpenSocket(ChannelCall, frozen=True, tag="socket"):
    """A new socket."""

    kind: Literal[1, 2]


class Bind(ChannelCall, frozen=True, tag="bind"):
    """See bind(2). The result is the own address."""

    host: Host
    port: Port


class Listen(ChannelCall, frozen=True, tag="listen"):
    """See listen(2). The result is the own address."""

    backlog: int


class Accept(ChannelCall, frozen=True, tag="accept"):
    """See accept(2). The results are the remote and the own address."""

    connection: int


class Connect(ChannelCall, frozen=True, tag="connect"):
    """Begin to connect, or to use one remote address only. The result is the own address."""

    host: Host
    port: Port


class Send(ChannelCall, frozen=True, tag="send"):
    """See send(2). The result says how many bytes were taken."""

    data: Data


class SendTo(ChannelCall, frozen=True, tag="send_to"):
    """See sendto(2)."""

    data: Data
    host: Host
    port: Port


class Receive(ChannelCall, frozen=True, tag="receive"):
    """See recv(2): what no answer has brought, the end, or the error of the connection."""


class ReceiveFrom(ChannelCall, frozen=True, tag="receive_from"):
    """See recvfrom(2)."""


class Taken(ChannelCall, frozen=True, tag="taken"):
    """The program has read all that the answers have brought."""


class SocketError(ChannelCall, frozen=True, tag="error"):
    """The error of a socket, once (SO_ERROR)."""


class Shutdown(ChannelCall, frozen=True, tag="shutdown"):
    """See shutdown(2)."""

    how: Literal[0, 1, 2]


class LocalAddress(ChannelCall, frozen=True, tag="local_address"):
    """See getsockname(2)."""


class Close(ChannelCall, frozen=True, tag="close"):
    """See close(2). With ``aborts`` the connection is reset."""

    aborts: bool


EarlierCall = (
    Nothing | Output | Handles | Synced | Emptied | Unlinked | SyncsItself | Inode | Resolve | NameOf
    | OpenSocket | Bind | Listen | Accept | Connect | Send | SendTo | Receive | ReceiveFrom | Taken
    | SocketError | Shutdown | LocalAddress | Close | WritesRefused
)  # fmt: skip
AnyCall = EarlierCall | Wait | Exit


class CallBatch(msgspec.Struct, frozen=True, array_like=True, forbid_unknown_fields=True, gc=False):
    """What a program sends before it stands still."""

    earlier: list[EarlierCall]
    call: AnyCall


decode = msgspec.json.Decoder(CallBatch).decode
"""Raises msgspec.DecodeError."""
decode_output = msgspec.json.Decoder(Output).decode
"""Raises msgspec.DecodeError."""
