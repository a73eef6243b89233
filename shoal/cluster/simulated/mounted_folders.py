"""Finds the user's files that the replay of a simulated cluster could overwrite.

A replay runs all programs again, on the real bind mounts. If nothing in a writable mount has changed since
the cluster was created, then no program has written there, and no program will in the replay.
"""

from __future__ import annotations

import os
from collections.abc import Iterable, Iterator
from contextlib import suppress
from pathlib import Path
from typing import Any

import msgspec

from shoal.cluster.simulated.recording import Ask, Timed


def writable_bind_sources(entries: Iterable[Timed]) -> set[Path]:
    """Return the paths of this machine that recorded requests have mounted with write access."""
    sources: set[str] = set()
    for _, entry in entries:
        if isinstance(entry, Ask) and entry.path.endswith(("/create", "/update")):
            with suppress(msgspec.DecodeError, AttributeError, TypeError):  # the host has refused it, too
                sources.update(_writable_sources(msgspec.json.decode(entry.body)))
    return {Path(source) for source in sources if str(source).startswith("/")}


def _writable_sources(body: dict[str, Any]) -> Iterator[str]:
    """Yield the sources in the specification of a container, a service or a volume."""
    spec = body.get("HostConfig") or (body.get("TaskTemplate") or {}).get("ContainerSpec") or {}
    for bind in spec.get("Binds") or ():
        source, _, rest = bind.partition(":")
        if rest and "ro" not in rest.partition(":")[2].split(","):
            yield source
    for mount in spec.get("Mounts") or ():
        if not mount.get("ReadOnly"):
            yield mount.get("Source", "")
    yield (body.get("DriverOpts") or {}).get("device", "")


def has_changed(source: Path, since_ns: int) -> bool:
    """Return whether a file, or anything in a folder, has changed since a Unix time, or cannot be read."""
    waiting = [source.resolve()]
    try:
        while waiting:
            path = waiting.pop()
            if os.lstat(path).st_ctime_ns > since_ns:
                return True
            if path.is_dir() and not path.is_symlink():
                waiting += path.iterdir()
    except OSError:
        return True
    return False
