"""The calls that a program makes to the simulated kernel, as message types.

A message holds queued calls that need no response, then one call that gets a response. Programs are not
trusted: a message that fails validation kills the program.
"""

from typing import Annotated, Literal

import msgspec
from msgspec import Meta

from shoal.node.disk_faults import crash_points
from shoal.system.decoding import prepared

MESSAGE_BYTES_MAX = 1 << 18
DATA_BYTES_MAX = 32_768
"""The maximum payload of one call. A response can carry several, up to ANSWER_DATA_BYTES_MAX."""
ANSWER_DATA_BYTES_MAX = 131_072
INODE_PADDING = 10**12
"""The offset that the shim adds to real inode numbers. It must equal PADDING in shim/files/file_status.py."""

STREAM, DATAGRAM = 1, 2
SHUT_READING = 0
READABLE, WRITABLE, FINISHED, ENDED = 1, 2, 4, 8
"""Readiness bits. FINISHED: EOF was received. ENDED: writing is shut down, or the connection has failed."""

Data = Annotated[bytes, Meta(max_length=DATA_BYTES_MAX + 32_768)]
Size = Annotated[int, Meta(ge=0)]
Port = Annotated[int, Meta(ge=0, le=65_535)]
Path = Annotated[str, Meta(max_length=4096, pattern=r"\A(?!(?:.*/)?\.\.(?:/|\Z))[\x01-\xff]*\Z")]
"""A path with one character per byte (Latin-1), and without "..", so it stays inside the container."""
Name = Annotated[str, Meta(max_length=255, pattern=r"\A[^\x00]*\Z")]
Host = Annotated[str, Meta(pattern=r"\A(?:(?:25[0-5]|2[0-4]\d|1?\d?\d)(?:\.(?!\Z)|\Z)){4}\Z")]
"""An IPv4 address."""


class Call(msgspec.Struct, frozen=True, array_like=True, forbid_unknown_fields=True, gc=False):
    """The base class of the simulated system calls that a program's shim sends to the simulator."""


class IoChannelSyscall(Call, frozen=True):
    """A simulated system call on a socket, on standard input, or on a pending DNS lookup.

    ``channel`` identifies that object, as a file descriptor would. Standard input has the number 0.
    """

    channel: int


class Nothing(Call, frozen=True, tag="nothing"):
    """A call without effect, which a program makes in order to send the calls that it has queued."""


class Step(Call, frozen=True, tag="step"):
    """Reports that the program has reached a crash point: it has printed a line or renamed a file.

    To crash the program there, the simulator withholds the response. Only programs that were started with
    crash points enabled (``is_stepped``) make this call.
    """

    moment: Literal["line", "write"]


class Wait(Call, frozen=True, tag="wait"):
    """Asks the simulator to suspend the program until an event arrives or the deadline ``until`` passes.

    A program makes this call when all its threads are blocked.
    """

    until: float | None


class Exit(Call, frozen=True, tag="exit"):
    """The program exits with this code."""

    code: int


class Output(Call, frozen=True, tag="output"):
    """The program writes to standard output or error."""

    stream: Literal[1, 2]
    data: Data


class Handles(Call, frozen=True, tag="handles"):
    """Reports that the program has changed how it treats a signal.

    ``is_handled`` is True if the signal is now caught or ignored, and False for the default action.
    """

    signal: Annotated[int, Meta(ge=1, le=64)]
    is_handled: bool


class Synced(Call, frozen=True, tag="synced"):
    """The program calls fsync(2) on a path, or sync(2) if the path is empty."""

    path: Path


class DiskCall(Call, frozen=True, tag="disk_call"):
    """Announces a change of a data folder. To crash the program there, the simulator does not respond."""

    call: crash_points.Call
    paths: Annotated[list[Path], Meta(min_length=1, max_length=2)]


class Opened(Call, frozen=True, tag="opened"):
    """Reports the last part of the path of a file that the program opens for writing."""

    name: Name


class Resized(Call, frozen=True, tag="resized"):
    """Reports that a write or truncation has changed a file's size from ``before`` to ``size`` bytes.

    ``start`` is the offset at which the change began.
    """

    inode: Size
    """The file's real inode number, plus INODE_PADDING."""
    before: Size
    start: Size
    size: Size


class Unlinked(Call, frozen=True, tag="unlinked"):
    """Reports that the program has deleted a file, and that a power failure must not bring it back."""

    path: Path


class WritesRefused(Call, frozen=True, tag="writes_refused"):
    """Reports how many of the program's writes have failed on a full disk since the previous report."""

    count: Annotated[int, Meta(gt=0, lt=1 << 32)]


class SyncsItself(Call, frozen=True, tag="syncs_itself"):
    """Treat all later writes as synced, for every file whose path starts with ``path``."""

    path: Path


class Inode(Call, frozen=True, tag="inode"):
    """Asks the simulated kernel for the inode number that the program should see for a file.

    Real inode numbers differ between runs, so the kernel returns a simulated number that is reproducible.
    The field ``number`` says which file is meant: it is the file's real inode number plus a fixed offset.
    """

    number: Annotated[int, Meta(ge=0)]


class Resolve(IoChannelSyscall, frozen=True, tag="resolve"):
    """Asks for a DNS lookup of a name. The addresses arrive later, in an event numbered ``channel``."""

    name: Name


class NameOf(IoChannelSyscall, frozen=True, tag="name_of"):
    """Asks for a reverse DNS lookup of an address. The name arrives in an event numbered ``channel``."""

    address: Host


class OpenSocket(IoChannelSyscall, frozen=True, tag="socket"):
    """socket(2): create a TCP or UDP socket, to which later calls refer by the number ``channel``."""

    kind: Literal[1, 2]


class Bind(IoChannelSyscall, frozen=True, tag="bind"):
    """A simulated bind(2) call. The simulator responds with the socket's local address."""

    host: Host
    port: Port


class Listen(IoChannelSyscall, frozen=True, tag="listen"):
    """A simulated listen(2) call. The simulator responds with the socket's local address."""

    backlog: int


class Accept(IoChannelSyscall, frozen=True, tag="accept"):
    """A simulated accept(2) call. The simulator responds with the remote and the local address.

    ``connection`` is the number by which later calls refer to the accepted socket.
    """

    connection: int


class Connect(IoChannelSyscall, frozen=True, tag="connect"):
    """A simulated connect(2) call, which starts a TCP handshake or sets a UDP socket's peer.

    The simulator responds with the socket's local address.
    """

    host: Host
    port: Port


class Send(IoChannelSyscall, frozen=True, tag="send"):
    """A simulated send(2) call. The simulator responds with the number of bytes that it has accepted."""

    data: Data


class SendTo(IoChannelSyscall, frozen=True, tag="send_to"):
    """sendto(2): send one datagram to an address."""

    data: Data
    host: Host
    port: Port


class Receive(IoChannelSyscall, frozen=True, tag="receive"):
    """recv(2). Returns the next received bytes, or b"" at EOF, or fails with the socket's error.

    The simulator normally sends received data to the program in advance. So a program makes this call only
    when it has used up that data.
    """


class ReceiveFrom(IoChannelSyscall, frozen=True, tag="receive_from"):
    """A simulated recvfrom(2) call. The simulator responds with the next datagram and its sender."""


class Taken(IoChannelSyscall, frozen=True, tag="taken"):
    """Tells the simulator that the program has emptied a socket or stdin buffer, and can take more data."""


class SocketError(IoChannelSyscall, frozen=True, tag="error"):
    """Return a socket's pending errno (SO_ERROR). On a UDP socket, this also clears it."""


class Shutdown(IoChannelSyscall, frozen=True, tag="shutdown"):
    """shutdown(2) on a TCP socket. SHUT_RD has no effect."""

    how: Literal[0, 1, 2]


class LocalAddress(IoChannelSyscall, frozen=True, tag="local_address"):
    """A simulated getsockname(2) call. The simulator responds with the socket's local address."""


class Close(IoChannelSyscall, frozen=True, tag="close"):
    """A simulated close(2) call. If ``aborts`` is set, a TCP connection is reset, not closed gracefully."""

    aborts: bool


EarlierCall = (
    Nothing | Output | Handles | Synced | Resized | Unlinked | SyncsItself | Inode | Resolve | NameOf
    | OpenSocket | Bind | Listen | Accept | Connect | Send | SendTo | Receive | ReceiveFrom | Taken
    | SocketError | Shutdown | LocalAddress | Close | WritesRefused | Opened
)  # fmt: skip
AnyCall = EarlierCall | Wait | Step | DiskCall | Exit


class SyscallBatch(msgspec.Struct, frozen=True, array_like=True, forbid_unknown_fields=True, gc=False):
    """One message from a program to the simulated kernel, with several system calls.

    The calls in ``earlier`` need no response. The program blocks until it gets the response to ``call``.
    """

    earlier: list[EarlierCall]
    call: AnyCall


decode = msgspec.json.Decoder(prepared(SyscallBatch)).decode
"""Decodes and validates a SyscallBatch. Raises msgspec.DecodeError."""
decode_output = msgspec.json.Decoder(prepared(Output)).decode
"""Decodes and validates one Output call. Raises msgspec.DecodeError."""
