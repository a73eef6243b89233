"""Defines the external inputs of a simulated cluster, and logs them to a file for replay.

The file has one JSON line for the initial configuration, and one for each input with its virtual time.
Between them are the results: the statuses of responses, and the ids, addresses and ports that nodes chose.
Further lines say what the mounted paths of the user have held.
"""

from collections.abc import Mapping
from pathlib import Path
from typing import Literal

import msgspec

from shoal.cluster.record import ClusterError
from shoal.node.model.choices import Values
from shoal.system.decoding import prepared
from shoal.system.versions.stored_formats import FIRST, MARK, RECORDING, UnknownFormat

RECORDING_BYTES_MAX = 64 << 20
SPARE_BYTES = 1 << 20
"""Requests leave this much of a recording free, for their results and for the marks of time."""
FIRST_WITH_RESULTS = 3
FIRST_WITH_UNREACHABLE_MEMBERS = 4


class InitialState(msgspec.Struct, frozen=True, kw_only=True):
    """The initial configuration of a simulated cluster, before the first input."""

    seed: int = 0
    nodes: int = 3
    managers: int = 3
    swarm: bool = True
    settings: Mapping[str, str] = {}
    set_up: str = ""
    """The text of a scenario. The cluster starts in the state that its last step leaves."""
    is_sealed: bool = False
    """Containers run only simulated programs, and so cannot mount files of this machine."""
    is_migrated: bool = False
    """The recording began in format version 1 or 2, which hold no results (old_recordings/)."""
    earlier_inputs: int | None = None
    """The number of leading inputs that were recorded in format version 1; None if it began in a later one.
    """
    inputs_before_version_4: int | None = None
    """The number of leading inputs during which hosts kept the members that they could not reach."""


class Ask(msgspec.Struct, frozen=True, tag=True):
    """A recorded input: a client sends an Engine API request. ``client`` is a unique number per request."""

    client: int
    node: str
    method: str
    path: str
    query: Mapping[str, str]
    headers: Mapping[str, str]
    body: bytes
    waits_for_store: bool = False
    """False in the recordings of releases up to 0.8.0, whose hosts answered from the view that they had."""


class Send(msgspec.Struct, frozen=True, tag=True):
    """A recorded input: a client sends data to a program's stdin; b"" is EOF."""

    client: int
    data: bytes


class Read(msgspec.Struct, frozen=True, tag=True):
    """A recorded input: a client has read all output so far, so the simulation may send it more."""

    client: int


class Leave(msgspec.Struct, frozen=True, tag=True):
    """An entry in a simulated cluster's replay log: a Docker client has closed its connection."""

    client: int


class Change(msgspec.Struct, frozen=True, tag=True):
    """A recorded input: a node is killed, frozen, resumed or restarted."""

    node: str
    verb: Literal["kill", "pause", "resume", "restart"]


class Inject(msgspec.Struct, frozen=True, tag=True):
    """A fault is injected into a node. ``request`` is a serialized InjectRequest (chaos.proto)."""

    node: str
    request: bytes


class Heal(msgspec.Struct, frozen=True, tag=True):
    """An entry in a simulated cluster's replay log: injected faults are removed from a node."""

    node: str
    ids: tuple[str, ...]


class Mark(msgspec.Struct, frozen=True, tag=True):
    """A no-op input, which only records the current virtual time."""


class Answered(msgspec.Struct, frozen=True, tag=True):
    """Records the HTTP status of the response to a request other than GET or HEAD."""

    client: int
    status: int


class Ended(msgspec.Struct, frozen=True, tag=True):
    """An entry in a simulated cluster's replay log: a streamed response to a Docker client has ended."""

    client: int


class Chosen(msgspec.Struct, frozen=True, tag=True):
    """A recorded result: the ids, addresses and ports that nodes have chosen since the previous input."""

    values: Values
    stored: tuple[str, ...]
    """The keys in ``values`` of the ids whose objects are in a store now.

    The objects of the other ids were removed again, or never committed.
    """


class FileState(msgspec.Struct, frozen=True, array_like=True):
    """A version of a mounted path. ``content`` is a symlink's target, or a kept file's digest."""

    mode: int
    size: int
    modified_ns: int
    content: str


class Files(msgspec.Struct, frozen=True, tag=True):
    """Records what the mounted path ``source`` holds from now on. The state of a deleted path is None."""

    source: str
    states: Mapping[str, FileState | None]
    unfollowed: Mapping[str, int] = {}
    """The folders whose inside is not recorded from now on, with the Unix nanosecond of their last change."""
    is_first: bool = False
    """Whether it has all paths, and applies when a container first mounts them, between two entries."""


Input = Ask | Send | Read | Leave | Change | Inject | Heal | Mark
Result = Answered | Ended | Chosen
Timed = tuple[float, Input | Result | Files]
"""An input or a result with its virtual time in seconds."""


def create_recording_file(path: Path, initial: InitialState) -> None:
    """Start a new recording file, which holds only the cluster's initial configuration."""
    path.write_bytes(RECORDING.add_version_field(msgspec.json.encode(initial)) + b"\n")


def append(path: Path, *entries: Timed) -> None:
    """Append entries to a recording file, unless it has reached its size limit. Raises OSError."""
    with path.open("ab") as file:
        if file.tell() < RECORDING_BYTES_MAX:
            file.write(msgspec.json.Encoder().encode_lines(entries))


def has_room_for(path: Path, ask: Ask) -> bool:
    """Return whether a recording can take a request, and still be replayed. Raises OSError."""
    return path.stat().st_size + len(msgspec.json.encode(ask)) + SPARE_BYTES < RECORDING_BYTES_MAX


def check_recording_format_version(path: Path) -> None:
    """Raise ClusterError if a recording file's format is too new for this Shoal. May also raise OSError."""
    with path.open("rb") as file:
        try:
            RECORDING.check_json_version(file.readline(RECORDING_BYTES_MAX), path)
        except UnknownFormat as error:
            raise ClusterError(str(error)) from None


def read(path: Path) -> tuple[InitialState, list[Timed]]:
    """Read a recording. Raises ClusterError if it cannot be replayed in full, and OSError."""
    check_recording_format_version(path)
    content = path.read_bytes()
    if len(content) >= RECORDING_BYTES_MAX:
        raise ClusterError(
            f"this cluster has got more than {RECORDING_BYTES_MAX >> 20} MiB of requests, and cannot play "
            "them again: rewind it, or start a new one"
        )
    first, _, rest = content.partition(b"\n")
    *lines, _unfinished = rest.split(b"\n")
    decode, number = msgspec.json.Decoder(prepared(Timed)).decode, 1
    try:
        initial = msgspec.json.decode(first, type=prepared(InitialState))
        inputs = []
        for line in lines:
            number += 1
            inputs.append(decode(line))
    except (msgspec.DecodeError, UnicodeDecodeError) as error:
        raise ClusterError(
            f"line {number} of {path} is no input that this Shoal knows ({error}): "
            "use the Shoal that wrote it, or start a new cluster"
        ) from None
    if (version := int(msgspec.json.decode(first).get(MARK, FIRST))) < FIRST_WITH_RESULTS:
        earlier = len(inputs) if version == FIRST else initial.earlier_inputs
        initial = msgspec.structs.replace(initial, is_migrated=True, earlier_inputs=earlier)
    if version < FIRST_WITH_UNREACHABLE_MEMBERS:
        count = sum(not isinstance(entry, Result) for _, entry in inputs)
        initial = msgspec.structs.replace(initial, inputs_before_version_4=count)
    return initial, inputs
