"""Describes volumes, and what a container mounts."""

from typing import Literal

import msgspec

VOLUME_DRIVER = "local"
"""The only driver of volumes."""
ANONYMOUS_LABEL = "com.docker.volume.anonymous"
"""The label that marks anonymous volumes."""
DATA_LABEL = "shoal.data"
"""The label of a container that lists its data folders, with ":" between them. Their volumes are watched."""
VOLUMES_LABEL = "shoal.volumes"
"""The label of a container whose other volumes are watched too, where that is possible: the anonymous ones,
and the named ones that it lists, with ":" between them."""
OUT_LABEL, OUT_FOLDER = "shoal.out", "/out"
"""A container with this label gets this folder for its results, unless its image or a mount has one."""
KEPT = "_kept"
"""The folder beside the clusters that has the private copies of mounts. No cluster can have this name."""

SOCKET, RUN, DOCKER_ROOT = "/run/docker.sock", "/run", "/var/lib/docker"
NAMESPACES = "/run/docker/netns"
"""Where Docker keeps the network namespaces of containers and overlays. Here it is empty."""
VOLUMES_ROOT = f"{DOCKER_ROOT}/volumes"
DEVICES, SHARED_MEMORY = "/dev", "/dev/shm"  # noqa: S108
"""Values of MountPoint.host_path. The others are "/", files in /etc, and paths below DOCKER_ROOT."""


class MountPoint(msgspec.Struct, frozen=True, kw_only=True, omit_defaults=True):
    """A bind mount, volume or tmpfs of a container, as resolved when the container was created."""

    type: Literal["bind", "volume", "tmpfs"]
    destination: str
    """The absolute path in the container, without "." and ".."."""
    name: str = ""
    """The name of the volume; empty for other types."""
    source: str = ""
    """The absolute path on the machine: a volume's directory, or a bind's source. Empty for a tmpfs."""
    host_path: str = ""
    """If the source means a file of the emulated host, not of the machine: its usual path there."""
    follows_links: bool = True
    """Whether the source may lead through symlinks. Not if a container chose it: it could have made them."""
    subpath: str = ""
    """The part of the volume that is mounted, below its source; empty for the whole volume."""
    read_only: bool = False
    propagation: str = ""
    """For a bind mount: "rprivate", "rslave" ..., as in mount(8)."""
    recursive: bool = True
    """Whether a bind contains the mounts below its source."""
    options: tuple[str, ...] = ()
    """For a tmpfs, or a volume of that type: "size=64m", "mode=1777", "exec" ..., as in mount(8)."""
    copy_up: bool = False
    """Whether an empty volume is populated from the image's files at the destination on start."""
    create_source: bool = False
    """Whether a missing bind source is created as a directory when the container starts."""
    is_anonymous: bool = False
    """Whether the volume has a generated name. `docker rm -v` and `docker run --rm` remove such volumes."""
    flags: str = ""
    """The options as the user wrote them, "ro,z". Only inspect shows them."""


class VolumeSpec(msgspec.Struct, frozen=True, kw_only=True, omit_defaults=True):
    """Holds the options of `docker volume create`."""

    name: str = ""
    """Empty for an anonymous volume."""
    driver: str = ""
    options: dict[str, str] = {}
    labels: dict[str, str] = {}


class VolumeRecord(msgspec.Struct, frozen=True, kw_only=True, omit_defaults=True):
    """The stored record of a Docker volume, whose files outlive the containers that mount it."""

    name: str
    created: str
    """RFC 3339."""
    mountpoint: str
    """The volume's own directory on the machine."""
    options: dict[str, str] = {}
    labels: dict[str, str] = {}

    @property
    def source_directory(self) -> str:
        """The directory with the volume's files: its mountpoint, or the `device` option of a bind volume."""
        return self.options["device"] if self.is_bind else self.mountpoint

    @property
    def is_bind(self) -> bool:
        """Whether the volume is a bind mount of a directory of the real machine."""
        return "bind" in self.options.get("o", "").split(",")

    @property
    def tmpfs_options(self) -> tuple[str, ...]:
        """The mount options of a volume of type tmpfs, at least "rw"; empty for other volumes."""
        if self.is_bind or self.options.get("type") != "tmpfs":
            return ()
        return ("rw", *filter(None, self.options.get("o", "").split(",")))
