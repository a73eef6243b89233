"""Packs the files that containers mount into an archive for the guest kernel.

The files get fixed paths and owners, so a run does not depend on their paths and owners on the real machine.
They belong to root, unless another user of a container owns them.
"""

import copy
import hashlib
import os
import stat
from collections.abc import Callable, Collection, Iterable, Iterator, Mapping
from dataclasses import dataclass, field
from functools import partial
from pathlib import Path
from typing import Any

from shoal.docker.compose.binds import binds_of, is_path_of_machine
from shoal.docker.compose.names import image_of
from shoal.docker.compose.placed import ComposeProjectOnHosts
from shoal.engines.guest.archives.cpio import CpioWriter, walk_sorted
from shoal.engines.guest.dates import certificate_validity_dates
from shoal.engines.guest.inputs import RunInputHash
from shoal.engines.guest.kernel.build import CACHE
from shoal.node.edge.oci.bind_sources import BindMountChecker
from shoal.node.keeper import user_ids
from shoal.node.keeper.source_paths import kind_of
from shoal.node.model.mount import MountPoint
from shoal.report.folder import SWEEP_FILE
from shoal.scenario.results.guest_run import WORLD
from shoal.scenario.schema.declared import all_programs
from shoal.scenario.schema.model import Scenario
from shoal.testbed.interface import Unsupported

PLACE = "/shoal/mounts"
BYTES_MAX = 512 << 20
PAGE = b'<head><meta charset="utf-8"/><meta http-equiv="Content-Security-Policy"'
LEFT_OUT = (
    *(".git", "__pycache__", ".pytest_cache", ".mypy_cache", ".ruff_cache"),
    *("*.smaller.yaml", "shoal-try-files"),
)
SURVEYS = ("*.shoal.yaml", "*.shoal-*.yaml")
"""The names of the scenarios that a survey saves. A file of the user's program can have such a name, too."""
SIGNS = {".html": PAGE, ".xml": f"({WORLD}, s".encode(), ".pcapng": b"shoal capture"}
"""By file suffix, the bytes near the start of a file that identify a report or capture by Shoal.

A JUnit suite is named after a seed or a sweep.
"""
KEPT = ("verdict.json", "verdict.txt", "events.log")


class ClosedPath(Unsupported):
    """This process may not read a mounted path."""

    def __init__(self, path: Path) -> None:
        super().__init__(path)
        self.path = path

    def __str__(self) -> str:
        return f"{self.path} cannot be copied into the guest: Permission denied"


def mounted_paths(scenario: Scenario, model: Mapping[str, Any]) -> list[Path]:
    """Return the paths of this machine that containers mount, in order of use. Raises InvalidParameter."""
    sources = [program.files for _, program in all_programs(scenario) if program.files]
    sources += [mount[key] for mount, key in _mount_source_fields(model)]
    paths = [Path(source) for source in dict.fromkeys(sources) if is_path_of_machine(source)]
    BindMountChecker(CACHE, Path.home()).check_source_paths_blocking(
        [MountPoint(type="bind", source=str(path), destination="/") for path in paths if os.path.exists(path)]
    )
    return paths


def paths_used_with_own_id(project: ComposeProjectOnHosts, image_users: Mapping[str, str]) -> list[Path]:
    """Return the paths that services mount whose `user` or USER is the uid of the user who runs Shoal."""
    binds, paths = binds_of(project), []
    for name, service in project.services_in_dependency_order.items():
        user = service.get("user") or image_users.get(image_of(project.model, name), "")
        if user.partition(":")[0] == str(os.geteuid()):
            paths += [bind.source for bind in binds if bind.service == name]
            for kind in ("secrets", "configs"):
                entries = (project.model[kind][used["source"]] for used in service.get(kind, ()))
                paths += [Path(os.path.realpath(entry["file"])) for entry in entries if "file" in entry]
    return paths


def describe_writable_mounts(project: ComposeProjectOnHosts) -> Iterator[str]:
    """Yield a note if services can write to mounts, because no seed may change the input of the next one."""
    if services := ", ".join(dict.fromkeys(bind.service for bind in binds_of(project) if bind.is_writable)):
        yield f"the mounts of {services} are copies in the guest: a run of one seed keeps what they write"


def _mount_source_fields(model: Mapping[str, Any]) -> Iterator[tuple[dict[str, str], str]]:
    """Yield the location of each mount's source path in a parsed Compose project, as (mapping, key).

    The caller can read or replace the path through mapping[key].
    """
    for service in model.get("services", {}).values():
        yield from ((mount, "source") for mount in service.get("volumes", ()) if mount["type"] == "bind")
    for kind in ("secrets", "configs"):
        yield from ((entry, "file") for entry in model.get(kind, {}).values() if "file" in entry)
    for volume in model.get("volumes", {}).values():
        options = volume.get("driver_opts", {})
        if "bind" in options.get("o", "") and "device" in options:
            yield options, "device"


def is_generated_output(left_out: Collection[Path], path: Path) -> bool:
    """Return whether to skip a path when copying mounted files into the guest.

    A path is skipped if it is in ``left_out``, or was generated by Shoal or another tool. Otherwise the
    output of each run would change the input of the next run.
    """
    if any(map(path.match, LEFT_OUT)) or path in left_out:
        return True
    if path.is_dir() and not path.is_symlink():
        children = [*path.iterdir()]
        names = {child.name for child in children}
        is_kept = {*KEPT} <= names or SWEEP_FILE in names
        return is_kept or (bool(children) and all(is_generated_output(left_out, child) for child in children))
    if any(map(path.match, SURVEYS)) and path.is_file():
        return b"\ncompose: " in b"\n" + path.read_bytes()
    if path.suffix not in SIGNS or not path.is_file():
        return False
    with path.open("rb") as file:
        return SIGNS[path.suffix] in file.read(2048)


def _normalize_mode(mode: int) -> int:
    """Return the mode that a file would have with the umask 022: 664 becomes 644, and 775 becomes 755.

    A directory also loses its setgid bit.
    """
    if stat.S_ISDIR(mode):
        mode &= ~stat.S_ISGID  # inherited from the folder around the clone
    return mode & ~stat.S_IWGRP if stat.S_IMODE(mode) in (0o664, 0o775) else mode


def _id_in_guest(real: int, ids: user_ids.Map, default: int) -> int:
    """Translate a subordinate id to the guest's. Containers there see any other id as ``default``."""
    inside = next((first + real - start for first, start, count in ids if 0 <= real - start < count), 0)
    inside = inside or default
    return user_ids.FIRST_ID + inside - 1 if 0 < inside < user_ids.IDS else 0


@dataclass(slots=True)
class MountedFilesSummary:
    """A summary of the mounted files in an archive.

    It holds their hashes, their total size, and the validity dates of any TLS certificates among them.
    """

    files: dict[Path, RunInputHash] = field(default_factory=dict)
    deadlines: set[int] = field(default_factory=set)
    """The Unix times at which a certificate in the archive becomes valid or invalid."""
    size: int = 0


class GuestMountMapper:
    """Maps mount sources on the real machine to fixed paths in the guest, and packs their files.

    The guest paths are /shoal/mounts/0, /shoal/mounts/1 and so on. If one source lies inside another, it
    keeps the same relative position in the guest.
    """

    def __init__(self, paths: Iterable[Path], of_user: Collection[Path] = ()) -> None:
        """Map ``paths``. The files in ``of_user`` belong to the user's own ids in the guest, not to root."""
        self._of_user, self._user = of_user, (os.geteuid(), os.getegid())
        self._real = {path: Path(os.path.realpath(path)) for path in paths}
        distinct = dict.fromkeys(self._real.values())
        self._outermost = [path for path in distinct if distinct.keys().isdisjoint(path.parents)]
        self._ids = user_ids.find()

    def guest_path_of(self, source: str) -> str:
        """Return the path in the guest for the source of a mount."""
        real = self._real.get(Path(source))
        return source if real is None else self._guest_path(real)

    def with_guest_paths(self, model: Mapping[str, Any]) -> dict[str, Any]:
        """Return a copy of a Compose project whose mount sources are paths in the guest."""
        moved = copy.deepcopy(dict(model))
        for mount, key in _mount_source_fields(moved):
            mount[key] = self.guest_path_of(mount[key])
        return moved

    def write(
        self, output: Callable[[bytes], object], left_out: Collection[Path] = (), *, keeps_modes: bool = False
    ) -> MountedFilesSummary:
        """Write a cpio archive of all mounted files to ``output``, and return a summary of its contents.

        Generated output and the paths in ``left_out`` are skipped. Raises Unsupported, NodeError.
        """
        contents, digest = MountedFilesSummary(), hashlib.sha256()

        def write(data: bytes) -> None:
            digest.update(data)  # of the entry that the loop below is writing
            contents.deadlines |= certificate_validity_dates(data)
            output(data)

        writer = CpioWriter(
            write,
            mode_of=(lambda mode: mode) if keeps_modes else _normalize_mode,
            owner_of=self._owner_in_guest,
        )
        writer.add_entry_from_memory(PLACE, stat.S_IFDIR | 0o755)
        # A path that is mounted by itself is copied even if the folder around it leaves it out.
        for top in dict.fromkeys((*self._outermost, *self._real.values())):
            try:
                if kind_of(top) == "missing":
                    continue
                for path in walk_sorted(top, partial(is_generated_output, left_out)):
                    if path in contents.files:
                        continue
                    contents.size += path.lstat().st_size
                    if contents.size > BYTES_MAX:
                        raise Unsupported(
                            f"containers mount more than {BYTES_MAX >> 20} MB, with {top}: "
                            "put it into an image"
                        )
                    digest, place = hashlib.sha256(), self._guest_path(path)
                    writer.add_entry(path, place)
                    contents.files[path] = RunInputHash(
                        "project", ascii(place), digest.hexdigest(), _describe_path(path)
                    )
            except PermissionError as error:
                raise ClosedPath(Path(error.filename)) from None
            except OSError as error:
                reason = f"{error.filename} cannot be copied into the guest: {error.strerror}"
                raise Unsupported(reason) from None
        writer.close()
        return contents

    def _owner_in_guest(self, path: Path, status: os.stat_result) -> tuple[int, int]:
        user, group = self._user if any(map(path.is_relative_to, self._of_user)) else (0, 0)
        return _id_in_guest(status.st_uid, self._ids.users, user), _id_in_guest(
            status.st_gid, self._ids.groups, group
        )

    def _guest_path(self, real: Path) -> str:
        top = next(top for top in self._outermost if real.is_relative_to(top))
        return str(Path(PLACE, str(self._outermost.index(top)), real.relative_to(top)))


def _describe_path(path: Path) -> str:
    name = str(path.relative_to(Path.cwd()) if path.is_relative_to(Path.cwd()) else path)
    return f"the {'folder' if os.path.isdir(path) else 'file'} {name if name.isprintable() else ascii(name)}"
