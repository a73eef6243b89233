"""Parses a container's mounts: `-v`, `--mount`, `--tmpfs`, `--volumes-from`, and the image's volumes.

The result is sorted by destination, so that parent directories are mounted before their children.

If mounts have the same destination, an explicit mount wins over one inherited with `--volumes-from`, and both
win over a volume that the image declares.

Error messages and statuses match Docker's, even where Docker returns 500 for a user error.
Sources: moby volume/mounts/linux_parser.go, daemon/volumes.go (registerMountPoints), daemon/create_unix.go.
"""

import posixpath
import re
from collections.abc import Callable, Iterable, Mapping
from dataclasses import dataclass
from typing import Any

from msgspec import structs

from ..errors import Failed, InvalidParameter, NotFound
from ..model.container import ContainerRecord, ContainerSpec
from ..model.mount import MountPoint, VolumeSpec

PROPAGATIONS = ("rprivate", "private", "rshared", "shared", "rslave", "slave")
FLAG_GROUPS = (("ro", "rw"), ("z", "Z"), PROPAGATIONS, ("nocopy",), ("consistent", "cached", "delegated"))
"""Options of `-v`. Only one of each group is allowed."""
FOREIGN_OPTIONS = {"VolumeOptions": "volume", "BindOptions": "bind", "TmpfsOptions": "tmpfs"}
"""The `--mount` type for which each options object is valid."""
SIZE_UNITS = (("g", 1 << 30), ("m", 1 << 20), ("k", 1 << 10))
MODE_MAX = 0o7777
MOUNTS_MAX = 100
"""The limit per container, because all its volumes are written in one transaction."""

_TMPFS_OPTION = re.compile(
    r"(?:size|nr_blocks|nr_inodes)=\d{1,20}[kmgKMG%]?|mode=[0-7]{1,4}|[ug]id=\d{1,10}|"
    r"rw|ro|(?:no)?(?:exec|suid|dev|atime|diratime)|(?:no)?relatime|strictatime|a?sync|dirsync"
)


@dataclass(frozen=True, slots=True)
class MountRequest:
    """A mount that a new container asks for, plus the spec for creating its volume if it needs one.

    For a volume mount, the volume's name and source path are not filled in yet.
    """

    mount: MountPoint
    volume: VolumeSpec | None = None


def requested_mounts(spec: ContainerSpec, find: Callable[[str], ContainerRecord]) -> list[MountRequest]:
    """Parse all mounts of a new container. Raises NodeError.

    ``find`` finds the containers that `--volumes-from` names.
    """
    host = spec.host_config
    mounts = host.get("Mounts") or ()
    for fields in mounts:
        _check_mount(fields)
    own: dict[str, MountRequest] = {}
    tmpfs = [_parse_tmpfs(path, options) for path, options in (host.get("Tmpfs") or {}).items()]
    for request in (*tmpfs, *parse_binds_and_mounts(host)):
        destination = request.mount.destination
        if destination in own:
            raise InvalidParameter(f"Duplicate mount point: {destination}")
        own[destination] = request
    found = {**_inherited_mounts(host.get("VolumesFrom") or (), find), **own}
    for path in spec.config.get("Volumes") or ():
        destination = posixpath.join("/", _clean_path(path))
        if destination not in found:
            _check_destination(destination)
            mount = MountPoint(type="volume", destination=destination, copy_up=True, is_anonymous=True)
            found[destination] = MountRequest(mount, VolumeSpec())
    if len(found) > MOUNTS_MAX:
        raise InvalidParameter(f"a container can have at most {MOUNTS_MAX} mounts, not {len(found)}")
    return [found[destination] for destination in sorted(found)]


def parse_binds_and_mounts(host_config: Mapping[str, Any]) -> list[MountRequest]:
    """Parse the options -v and --mount of a container. Raises NodeError."""
    driver = host_config.get("VolumeDriver") or ""
    binds = [parse_bind(text, driver) for text in host_config.get("Binds") or ()]
    return [*binds, *map(_parse_mount, host_config.get("Mounts") or ())]


def _clean_path(path: str) -> str:
    """Remove "." and ".." from a path, and double slashes (Go: path.Clean)."""
    return re.sub("^//", "/", posixpath.normpath(path))


def _check_destination(path: str) -> None:
    """Raise InvalidParameter if a mount destination is "/" or not a valid absolute path."""
    if _clean_path(path) == "/":
        raise InvalidParameter("invalid specification: destination can't be '/'")
    _check_absolute(path)


def _check_absolute(path: str) -> None:
    if not path.startswith("/"):
        raise InvalidParameter(f"invalid mount path: '{path}' mount path must be absolute")
    if "\0" in path:
        raise InvalidParameter("invalid mount path: a path cannot contain a null byte")


# --- volumes of other containers ----------------------------------------------------------------------------


def _inherited_mounts(
    texts: Iterable[str], find: Callable[[str], ContainerRecord]
) -> dict[str, MountRequest]:
    """Parse `--volumes-from CONTAINER[:ro]`, and return the inherited mounts by destination."""
    found: dict[str, MountRequest] = {}
    for text in texts:
        if not text:
            raise InvalidParameter("volumes-from specification cannot be an empty string")
        term, _, flags = text.partition(":")
        given = _parse_flags(flags)
        if given is None or given & {*PROPAGATIONS, "nocopy"}:
            raise InvalidParameter(f"invalid mode: {flags}")
        try:
            container = find(term)
        except NotFound as error:
            raise InvalidParameter(str(error)) from None
        for mount in container.mounts:
            read_only = mount.read_only or "ro" in given
            copy = structs.replace(mount, read_only=read_only, copy_up=False, flags="")
            volume = VolumeSpec(name=mount.name) if mount.type == "volume" else None
            found[mount.destination] = MountRequest(copy, volume)
    return found


# --- `-v` and `--tmpfs` -------------------------------------------------------------------------------------


def parse_bind(text: str, driver: str) -> MountRequest:
    """Parse a `-v` value: "SOURCE:DESTINATION[:OPTIONS]" or "DESTINATION". Raises Failed."""
    parts = text.split(":", 3)
    invalid = f"invalid volume specification: '{text}'"
    if not parts[0] or len(parts) > 3 or (len(parts) == 2 and _parse_flags(parts[1]) is not None):
        raise Failed(invalid)
    if len(parts) == 1:
        source, destination, flags = "", parts[0], ""
    else:
        source, destination = parts[:2]
        flags = parts[2] if len(parts) == 3 else ""
    given = _parse_flags(flags)
    if given is None:
        raise Failed(f"invalid mode: {flags}")
    fields: dict[str, Any] = {"Source": source, "Target": destination, "ReadOnly": "ro" in given}
    fields["Type"] = "bind" if source.startswith("/") else "volume"
    if driver and fields["Type"] == "volume":
        fields["VolumeOptions"] = {"DriverConfig": {"Name": driver}}
    if "nocopy" in given:
        fields["VolumeOptions"] = {**fields.get("VolumeOptions", {}), "NoCopy": True}
    if propagation := given & {*PROPAGATIONS}:
        fields["BindOptions"] = {"Propagation": propagation.pop()}
    try:
        _check_mount(fields)
    except InvalidParameter as error:
        raise Failed(f"{invalid}: {error}") from None
    request = _parse_mount(fields)
    is_bind = fields["Type"] == "bind"
    mount = structs.replace(request.mount, flags=flags or request.mount.flags, create_source=is_bind)
    return MountRequest(mount, request.volume)


def _parse_flags(text: str) -> set[str] | None:
    """Parse the options of a `docker run -v` mount, such as "ro,z", into a set.

    Returns None if an option is unknown, or if two options conflict.
    """
    words = text.split(",") if text else []
    groups = [next((group for group in FLAG_GROUPS if word in group), None) for word in words]
    return None if None in groups or len({*groups}) < len(groups) else {*words}


def _parse_tmpfs(path: str, text: str) -> MountRequest:
    """Parse the path and options of `--tmpfs PATH[:OPTIONS]`."""
    _check_destination(path)
    options = tmpfs_options(text)
    mount = MountPoint(
        type="tmpfs", destination=_clean_path(path), options=options, read_only="ro" in options
    )
    return MountRequest(mount)


def tmpfs_options(text: str) -> tuple[str, ...]:
    """Parse the options of a tmpfs, such as "size=8m,uid=1000". Raises InvalidParameter."""
    options = tuple(option for option in text.split(",") if option)
    for option in options:
        if not _TMPFS_OPTION.fullmatch(option):
            raise InvalidParameter(f'invalid tmpfs option "{option.partition("=")[0]}"')
    return options


# --- `--mount` ----------------------------------------------------------------------------------------------


def _check_mount(fields: Mapping[str, Any]) -> None:
    """Check one element of HostConfig.Mounts. Raises InvalidParameter (moby: validateMountConfigImpl)."""
    kind = fields.get("Type", "")
    try:
        if not fields.get("Target"):
            raise InvalidParameter("field Target must not be empty")
        _check_destination(fields["Target"])
        check = {"bind": _check_bind, "volume": _check_volume, "tmpfs": _check_tmpfs}.get(kind)
        if check is None:
            raise InvalidParameter("mount type unknown")
        for name, owner in FOREIGN_OPTIONS.items():
            if name in fields and owner != kind:
                raise InvalidParameter(f"field {name} must not be specified")
        check(fields)
    except InvalidParameter as error:
        raise InvalidParameter(f'invalid mount config for type "{kind}": {error}') from None


def _check_bind(fields: Mapping[str, Any]) -> None:
    if not fields.get("Source"):
        raise InvalidParameter("field Source must not be empty")
    propagation = fields.get("BindOptions", {}).get("Propagation")
    if propagation and propagation not in PROPAGATIONS:
        raise InvalidParameter(f"invalid propagation mode: {propagation}")
    _check_absolute(fields["Source"])


def check_subpath(subpath: str, *, is_anonymous: bool) -> None:
    """Raise InvalidParameter unless the subpath is empty, or lies within a named volume."""
    if subpath and is_anonymous:
        raise InvalidParameter("must not set Subpath when using anonymous volumes")
    if subpath and (subpath.startswith("/") or _clean_path(subpath).partition("/")[0] in ("..", "")):
        raise InvalidParameter("subpath must be a relative path within the volume")


def _check_volume(fields: Mapping[str, Any]) -> None:
    is_anonymous = not fields.get("Source")
    check_subpath(fields.get("VolumeOptions", {}).get("Subpath") or "", is_anonymous=is_anonymous)
    if is_anonymous and fields.get("ReadOnly"):
        raise InvalidParameter("must not set ReadOnly mode when using anonymous volumes")


def _check_tmpfs(fields: Mapping[str, Any]) -> None:
    if fields.get("Source"):
        raise InvalidParameter("field Source must not be specified")
    options = fields.get("TmpfsOptions", {})
    if options.get("SizeBytes", 0) < 0 or not 0 <= options.get("Mode", 0) <= MODE_MAX:
        raise InvalidParameter("the size or mode of the tmpfs is out of range")
    for option in options.get("Options") or ():
        if len(option) != 1:
            raise InvalidParameter("invalid option array length")
        if option[0] not in ("exec", "noexec"):
            raise InvalidParameter(f"invalid option: {option[0]}")


def _parse_mount(fields: Mapping[str, Any]) -> MountRequest:
    """Convert a validated element of HostConfig.Mounts to a MountRequest."""
    kind, source, read_only = fields["Type"], fields.get("Source", ""), fields.get("ReadOnly", False)
    mount = MountPoint(type=kind, destination=_clean_path(fields["Target"]), read_only=read_only)
    if kind == "bind":
        options = fields.get("BindOptions", {})
        return MountRequest(
            structs.replace(
                mount,
                source=_clean_path(source),
                propagation=options.get("Propagation") or "rprivate",
                recursive=not options.get("NonRecursive"),
                create_source=bool(options.get("CreateMountpoint")),
            )
        )
    if kind == "tmpfs":
        options = _tmpfs_options(fields.get("TmpfsOptions", {}), read_only=read_only)
        return MountRequest(structs.replace(mount, options=options))
    options = fields.get("VolumeOptions", {})
    driver = options.get("DriverConfig", {})
    volume = VolumeSpec(
        name=source,
        driver=driver.get("Name", ""),
        options=driver.get("Options", {}),
        labels=options.get("Labels", {}),
    )
    subpath = options.get("Subpath", "")
    mount = structs.replace(mount, subpath=subpath)
    copy_up = not options.get("NoCopy")
    return MountRequest(structs.replace(mount, copy_up=copy_up, is_anonymous=not source, flags="z"), volume)


def _tmpfs_options(options: Mapping[str, Any], *, read_only: bool) -> tuple[str, ...]:
    """Convert a TmpfsOptions object to options of mount(8) (moby: ConvertTmpfsOptions)."""
    words = ["ro"] if read_only else []
    if mode := options.get("Mode"):
        words.append(f"mode={mode:o}")
    if size := options.get("SizeBytes"):
        unit, factor = next(
            ((unit, unit_bytes) for unit, unit_bytes in SIZE_UNITS if size % unit_bytes == 0), ("", 1)
        )
        words.append(f"size={size // factor}{unit}")
    return (*words, *(option[0] for option in options.get("Options") or ()))
