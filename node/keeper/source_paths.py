"""Looks at the source of a bind mount, with the rights of the calling process.

The keeper sees all that a container can see. The user may not: a database closes its folder to others.
"""

import os
import stat
from pathlib import Path
from typing import Literal, TypedDict

SOCKETS = ("docker.sock", "podman.sock", "containerd.sock", "supervisor.sock", "systemd/private")
"""Access to one of these sockets gives control over containers, clusters or services of this machine."""

PathKind = Literal["folder", "socket", "file", "missing", "closed"]
"""A path is "closed" if it is, or lies below, a folder that this process may not enter."""


class SourceFacts(TypedDict):
    """What a process has found at the source of a bind mount."""

    real: str
    """The path with its symlinks resolved."""
    kind: PathKind
    control_socket: str
    """The path of one of SOCKETS in the source or in a folder above it; "" if there is none."""


def inspect_source(path: str) -> SourceFacts:
    """Describe the source of a bind mount. Raises OSError, as for a loop of symlinks."""
    real = Path(os.path.realpath(path))
    places = (folder / name for folder in (real, *real.parents) for name in SOCKETS)
    sockets = (str(place) for place in places if os.path.exists(place) and kind_of(place) == "socket")
    return {"real": str(real), "kind": kind_of(real), "control_socket": next(sockets, "")}


def kind_of(path: Path | str) -> PathKind:
    """Return what a path leads to. Raises OSError, as for a loop of symlinks."""
    try:
        mode = os.stat(path).st_mode
        if stat.S_ISDIR(mode):
            os.stat(f"{path}/.")  # needs the right to enter it
            return "folder"
    except FileNotFoundError, NotADirectoryError:
        return "missing"
    except PermissionError:
        return "closed"
    return "socket" if stat.S_ISSOCK(mode) else "file"
