"""Defines all that can happen to a simulated cluster from outside, and keeps it in a file.

The file has a line of JSON for the beginning, and one for each input with its virtual time. A simulation is
deterministic, so these lines are its whole state.
"""

from __future__ import annotations

from collections.abc import Mapping
from pathlib import Path
from typing import Literal

import msgspec

from shoal.cluster.record import ClusterError
from shoal.stored_formats import RECORDING, UnknownFormat

RECORDING_BYTES_MAX = 64 << 20


class Beginning(msgspec.Struct, frozen=True, kw_only=True):
    """What a simulated cluster is like before the first input."""

    seed: int = 0
    nodes: int = 3
    managers: int = 3
    swarm: bool = True
    settings: Mapping[str, str] = {}
    set_up: str = ""
    """The text of a scenario. The cluster begins with what is there after its last step."""
    is_sealed: bool = False
    """Containers run only simulated programs, and so cannot mount files of this machine."""


class Ask(msgspec.Struct, frozen=True, tag=True):
    """A client sends a request to the Engine API. Each request has a new number ``client``."""

    client: int
    node: str
    method: str
    path: str
    query: Mapping[str, str]
    headers: Mapping[str, str]
    body: bytes


class Send(msgspec.Struct, frozen=True, tag=True):
    """A client sends input for a program; b"" after the last."""

    client: int
    data: bytes


class Read(msgspec.Struct, frozen=True, tag=True):
    """A client has read all its output, and can take more."""

    client: int


class Leave(msgspec.Struct, frozen=True, tag=True):
    """A client has closed its connection."""

    client: int


class Change(msgspec.Struct, frozen=True, tag=True):
    """A node is killed, frozen, resumed or started."""

    node: str
    verb: Literal["kill", "pause", "resume", "restart"]


class Inject(msgspec.Struct, frozen=True, tag=True):
    """A node gets a fault. ``request`` is an InjectRequest of chaos.proto."""

    node: str
    request: bytes


class Heal(msgspec.Struct, frozen=True, tag=True):
    """Faults of a node end."""

    node: str
    ids: tuple[str, ...]


class Mark(msgspec.Struct, frozen=True, tag=True):
    """Nothing happens: the line only says what time it is."""


Input = Ask | Send | Read | Leave | Change | Inject | Heal | Mark
Timed = tuple[float, Input]
"""Virtual seconds, and what happened then."""


def begin(path: Path, beginning: Beginning) -> None:
    """Write a recording without inputs."""
    path.write_bytes(RECORDING.marked(msgspec.json.encode(beginning)) + b"\n")


def append(path: Path, timed: Timed) -> None:
    """Add an input, unless the file is full. Raises OSError."""
    with path.open("ab") as file:
        if file.tell() < RECORDING_BYTES_MAX:
            file.write(msgspec.json.encode(timed) + b"\n")


def check_version(path: Path) -> None:
    """Refuse a recording of a newer Shoal. Raises ClusterError, OSError."""
    with path.open("rb") as file:
        try:
            RECORDING.checked(file.readline(RECORDING_BYTES_MAX), path)
        except UnknownFormat as error:
            raise ClusterError(str(error)) from None


def read(path: Path) -> tuple[Beginning, list[Timed]]:
    """Read a recording. Raises ClusterError if it cannot be played whole, and OSError."""
    check_version(path)
    content = path.read_bytes()
    if len(content) >= RECORDING_BYTES_MAX:
        raise ClusterError(
            f"this cluster has got more than {RECORDING_BYTES_MAX >> 20} MiB of requests, and cannot play "
            "them again: rewind it, or start a new one"
        )
    first, _, rest = content.partition(b"\n")
    *lines, _unfinished = rest.split(b"\n")
    decode, number = msgspec.json.Decoder(Timed).decode, 1
    try:
        beginning = msgspec.json.decode(first, type=Beginning)
        inputs = []
        for line in lines:
            number += 1
            inputs.append(decode(line))
    except (msgspec.DecodeError, UnicodeDecodeError) as error:
        raise ClusterError(
            f"line {number} of {path} is no input that this Shoal knows ({error}): "
            "use the Shoal that wrote it, or start a new cluster"
        ) from None
    return beginning, inputs
