"""Defines the messages between a guest and the Shoal process that started it, sent through /dev/seeded."""

import struct
from typing import Any

import msgspec

from shoal.report.data_folders import FolderCopy
from shoal.scenario.results.result import Result
from shoal.scenario.results.run_files import Kind
from shoal.scenario.schema.variant import FaultSelection
from shoal.testbed.computing import TimeLimit
from shoal.testbed.transcript import ContainerOutput
from shoal.web.journal import Record

MARK = b"\x1e"
"""Begins a frame. Other bytes from the guest are what its processes have written to their console."""
LENGTH = struct.Struct("<I")
HOME = "/shoal/home"
BUILT_IN = f"{HOME}/.cache/shoal/images"
LAYERS = "/shoal/layers"
"""The folder in the guest that holds the unpacked image layers until they move into the nodes' store."""
SAVED = "/shoal/saved.tar"
UNPACKING_DATE = 1_000_000_000
"""The Unix time at which a guest that only unpacks layers starts."""
ATTRIBUTES = "attributes"
"""A file beside a layer's files with their extended attributes, which cpio cannot hold."""
WRITTEN_FILES_MAX, WRITTEN_BYTES_MAX = 10_000, 128 << 20


class Message(msgspec.Struct, frozen=True, tag=True):
    """The base class of the messages between a guest and the Shoal process that started it."""


class Image(msgspec.Struct, frozen=True):
    """The tags and the configuration of a container image, whose layers reach the guest separately."""

    tags: tuple[str, ...]
    document: bytes


class Deploy(Message, frozen=True):
    """Asks the guest to start a cluster and the user's containers.

    Runs that begin with equal Deploy messages can start from the same snapshot of the guest.
    """

    scenario: str
    """The text of the scenario, reduced to the part that is deployed."""
    model: dict[str, Any] | None
    """The scenario's Compose project, with images in place of builds."""
    images: tuple[Image, ...]
    shared: tuple[str, ...]
    """The folders of the real machine to mount read-only in the guest."""
    etcd_members: int
    observes_packets: bool
    times_output: bool
    follows_calls: bool = False
    watches_volumes: bool = False


class Variation(msgspec.Struct, frozen=True):
    """How a replay departs from its run. All variations have one size, so nothing changes before they act."""

    faults: FaultSelection = FaultSelection()
    copied: tuple[float, float] = (0.0, 0.0)
    """The period in which the data folders of starting containers are copied."""
    surveys: bool = False
    """Whether the run only finds out which stores the deployment has."""
    sends_files: bool = False
    """Whether the guest sends WrittenFiles, once the result is complete."""


class Play(Message, frozen=True):
    """Asks the guest to play a scenario on the cluster and containers that it has already started."""

    scenario: str
    without: tuple[str, ...] = ()
    seed: int = 0
    variation: Variation = Variation()


class Unpack(Message, frozen=True):
    """Asks the guest to unpack one layer of a `docker save` archive, and to send back the layer's files."""

    layer: str
    is_built: bool = False
    """Whether the layer was built locally. If so, its timestamps are reset, and its id is a content hash."""
    drops_umask: bool = False
    """Whether to remove the write permission of group 0, which COPY inherits from a clone with umask 002."""


class Serve(Message, frozen=True):
    """Hands the guest over to the function `serve` of one of Shoal's modules, which then exchanges Data."""

    module: str
    shared: tuple[str, ...]
    """The folders of the real machine to mount read-only in the guest."""


class Data(Message, frozen=True):
    """A message with bytes, such as one chunk of a file. An empty chunk marks the end of a file."""

    piece: bytes


class Reached(Message, frozen=True):
    """A message from the guest with the run's time, and its number of requests and operations."""

    at: float
    operations: int


class Tick(Message, frozen=True):
    """Asks the host to read the programs' CPU time. The guest stands still until it gets an empty Data."""

    at: float


class Said(Message, frozen=True):
    """A message from the guest with a line of progress output for the user.

    ``at`` is the scenario time of the line, or None while the system is still being deployed.
    """

    at: float | None
    what: str


class Deployed(Message, frozen=True):
    """A message from the guest saying that the user's system is deployed, so a snapshot can be taken."""


class Unplayable(Message, frozen=True):
    """A message from the guest that explains why it cannot play the scenario."""

    reason: str


class KernelStatus(msgspec.Struct, frozen=True):
    """The guest kernel's hash of all system calls in a run (``fingerprint``), and its counters.

    It counts system calls, page faults, and forced preemptions of threads that spin.
    """

    fingerprint: str
    calls: int
    faults: int
    forced: int
    first_forced: str


class MissingKernelFeature(msgspec.Struct, frozen=True):
    """A feature that a container has requested, and that the guest kernel lacks."""

    what: str
    """The missing feature: a path below /proc or /sys, or a description such as "system call 425"."""
    program: str
    error: int
    """The errno that the program got."""
    fatal_at: float | None
    """The time at which a container or exec failed soon after the request; None if none did."""


class Played(Message, frozen=True):
    """A message from the guest with a finished run's result, recorded events and container output."""

    result: Result
    status: KernelStatus
    printed: ContainerOutput
    origin: float
    begin: float | None
    now: float
    records: tuple[Record, ...]
    missing: tuple[MissingKernelFeature, ...] = ()
    copies: tuple[FolderCopy, ...] = ()
    passwords: tuple[tuple[str, str], ...] = ()
    """The names and values of the passwords that were found in containers, for the host to mask."""
    time_limits: tuple[TimeLimit, ...] = ()
    """The limits that the result has kept. Only the host knows whether computing could break them."""


class WrittenFiles(Message, frozen=True):
    """A message from the guest with the path and content of each file that a run has written to a mount."""

    files: tuple[tuple[bytes, bytes], ...]
    left_out: int


class FileFollows(Message, frozen=True):
    """A message from the guest with a file of the run's result. Its content follows as Data."""

    kind: Kind
    name: str
    what: str
    note: str
    loss: str


class Stopped(Message, frozen=True):
    """A message from the guest saying that the run is paused, and waiting for the next debug command.

    ``answer`` is the output of the previous command.
    """

    at: float
    answer: str
    status: KernelStatus


class Command(Message, frozen=True):
    """Carries a command line that the user has typed at the debug prompt to the paused guest."""

    words: tuple[str, ...]


Request = Deploy | Play | Unpack | Command | Serve | Data
Reply = Data | Said | Reached | Tick | Deployed | Unplayable | Played | Stopped | WrittenFiles | FileFollows


def encode_frame(message: Message) -> bytes:
    """Encode a message as a frame: the marker byte, the length, and the MessagePack data."""
    data = msgspec.msgpack.encode(message, enc_hook=float)
    return MARK + LENGTH.pack(len(data)) + data
