"""Describes what the processes of a container have open, which tells where a server listens and stores."""

import msgspec


class ProcessDetails(msgspec.Struct, frozen=True, kw_only=True):
    """One process of a container. All paths are as the container sees them."""

    names: tuple[str, ...]
    """The name of its executable file, and the name under which that was started."""
    command: tuple[str, ...] = ()
    environment: tuple[str, ...] = ()
    """NAME=VALUE. A program that sets its title, as Redis does, has overwritten these and its command."""
    folder: str = ""
    """Its working directory."""
    ports: tuple[int, ...] = ()
    """The TCP ports on which it listens."""
    written_files: tuple[str, ...] = ()
    """The files that it has open for writing."""


class ContainerProcesses(msgspec.Struct, frozen=True, kw_only=True):
    """The processes of a container, the oldest first, and its mount points."""

    processes: tuple[ProcessDetails, ...] = ()
    mount_points: tuple[str, ...] = ()

    @property
    def ports(self) -> list[int]:
        """The TCP ports on which the container listens, in ascending order."""
        return sorted({port for process in self.processes for port in process.ports})

    def mount_point_of(self, path: str) -> str:
        """Return the mount point under which a path lies; "/" for the container's own files."""
        around = (point for point in self.mount_points if f"{path}/".startswith(f"{point}/"))
        return max(around, key=len, default="/")


class UnwatchedFiles(msgspec.Struct, frozen=True, kw_only=True):
    """The files that a container has written outside watched volumes, where no power failure reaches them."""

    ages_s: dict[str, float] = {}
    """By path: how long ago the file was last written."""
    unread_ages_s: dict[str, float] = {}
    """For those of them that certainly nobody has read: how long ago the file was created."""
    started_ago_s: float = 0.0
    """How long ago the container was last started."""
    is_of_stubs: bool = False
    """Whether stubs have written them. Their files survive in watched volumes too."""
