"""Provides the files of the emulated host that a container can bind-mount, such as docker.sock.

Each such container gets its own copies in containers/ID/host/. There, run/docker.sock serves the Engine API
under the container's access limit while it runs. root/ stands for the host's root directory, with files such
as /etc/hostname. The host's volumes can be mounted too.
"""

import asyncio
import os
from collections.abc import Callable, Iterator, Sequence
from dataclasses import dataclass, field
from pathlib import Path, PurePosixPath

from msgspec.structs import replace

from ...errors import Failed, InvalidParameter
from ...keeper.mounts import MountRequestHandlers
from ...model.access import is_path_in_folders
from ...model.container import ContainerRecord
from ...model.mount import (
    DEVICES,
    DOCKER_ROOT,
    NAMESPACES,
    RUN,
    SHARED_MEMORY,
    SOCKET,
    VOLUMES_ROOT,
    MountPoint,
)
from ...observe.system import OPERATING_SYSTEM
from ...tasks import start_task
from ..http.engine_server import Application, HttpServer
from ..keeper_client.connection import KeeperClient
from ..keeper_client.files import write
from ..sockets import unix_socket

FOLDERS = ("/dev", "/etc", "/proc", NAMESPACES, "/sys", f"{DOCKER_ROOT}/containers", VOLUMES_ROOT)
"""The folders of a host's root. Other mounts can go on top of them."""
NO_NAMESPACES = (
    f"{NAMESPACES} is empty here, because overlays and the routing mesh have no network namespaces: "
    "`shoal tables` shows their tables, and `--network container:NAME` enters the network of a container"
)


def resolve_host_paths(mounts: Sequence[MountPoint], directory: Path) -> Iterator[MountPoint]:
    """Yield a container's mounts, with paths of the emulated host translated to real paths on this machine.

    An example is /var/run/docker.sock. ``directory`` is the container's own directory.
    """
    root, run = directory / "host/root", directory / "host/run"
    for requested in mounts:
        path = requested.host_path
        if not path:
            yield requested
            continue
        mount = replace(requested, name="", create_source=False, copy_up=False, propagation="")
        if path == DEVICES:  # a container has all devices of its host already
            yield replace(mount, source=SHARED_MEMORY, destination=SHARED_MEMORY)
        elif path == SHARED_MEMORY:
            yield replace(mount, source=SHARED_MEMORY)
        elif path == RUN and not mount.read_only:  # for pid files; the socket's own folder stays read-only
            yield MountPoint(type="tmpfs", destination=mount.destination, options=("mode=755",))
            socket = f"{mount.destination}/docker.sock"
            yield replace(mount, source=f"{run}/docker.sock", destination=socket, read_only=True)
        elif path in (RUN, SOCKET):
            yield replace(mount, source=f"{run}{path.removeprefix(RUN)}", read_only=True)
        else:
            if not is_path_in_folders(path, VOLUMES_ROOT):
                yield replace(mount, source=f"{root}{path}", read_only=True)
            if is_path_in_folders(path, VOLUMES_ROOT) or is_path_in_folders(VOLUMES_ROOT, path):
                yield from _volume_mounts(mount, directory.parent.parent / "volumes")


def _volume_mounts(mount: MountPoint, volumes: Path) -> Iterator[MountPoint]:
    """Yield the real mounts for a bind mount that includes the emulated host's /var/lib/docker/volumes.

    Only the contents of each volume are writable. Otherwise a container could replace a volume by a symlink.
    """
    path, destination = PurePosixPath(mount.host_path), PurePosixPath(mount.destination)
    if not path.is_relative_to(VOLUMES_ROOT):
        path, destination = PurePosixPath(VOLUMES_ROOT), destination / os.path.relpath(VOLUMES_ROOT, path)
    parts = path.relative_to(VOLUMES_ROOT).parts
    source = volumes.joinpath(*parts[:2])
    if parts and not source.is_dir():
        raise InvalidParameter(f"{path} cannot be mounted: this host has no such volume")
    if len(parts) >= 2:
        yield replace(mount, source=str(source), subpath="/".join(parts[2:]))
        return
    yield replace(mount, source=str(source), destination=str(destination), read_only=True)
    if not mount.read_only and mount.host_path != "/":
        for data in sorted(source.glob("_data" if parts else "*/_data")):
            yield replace(mount, source=str(data), destination=str(destination / data.relative_to(source)))


def _make_folders(top: Path, path: PurePosixPath) -> None:
    """Create ``top`` and the folders of ``path`` below it, readable by all users of a container."""
    for folder in (top / relative for relative in (*reversed(path.parents), path)):
        folder.mkdir(parents=True, exist_ok=True)
        folder.chmod(0o755)


async def _make_mount_points(mounts: Sequence[MountPoint], folder: Path, keeper: KeeperClient) -> None:
    """Create the mount points that a container needs inside its mounts of the emulated host's files.

    Those files are stored in ``folder`` and mounted read-only, so crun cannot create mount points in them.
    """
    for outer in (mount for mount in mounts if Path(mount.source).is_relative_to(folder)):
        for inner in mounts:
            if inner.destination.startswith(f"{outer.destination}/"):
                path = PurePosixPath(inner.destination).relative_to(outer.destination)
                source = str(Path(inner.source or "/", inner.subpath))  # a tmpfs needs a folder
                found = await keeper.run_request(MountRequestHandlers.inspect_source, source)
                _make_mount_point(Path(outer.source), path, is_file=found["kind"] in ("file", "socket"))


def _make_mount_point(top: Path, path: PurePosixPath, *, is_file: bool) -> None:
    if top.is_dir():
        _make_folders(top, path.parent if is_file else path)
        if is_file:
            (top / path).touch()


@dataclass(slots=True)
class EmulatedHostFileProvider:
    """Provides an emulated host's files, such as /etc/hostname and docker.sock, for containers to mount."""

    name: str
    engine_id: Callable[[], str]
    api_for: Callable[[ContainerRecord], Application]
    _servers: dict[Path, HttpServer] = field(default_factory=dict)
    _closing: set[asyncio.Task[None]] = field(default_factory=set)

    async def create_for_container(
        self, container: ContainerRecord, directory: Path, keeper: KeeperClient
    ) -> None:
        """Create the emulated host's files that a starting container bind-mounts, such as docker.sock.

        Raises Failed if they cannot be created.
        """
        paths = {mount.host_path for mount in container.mounts} - {"", DEVICES, SHARED_MEMORY}
        try:
            if paths - {RUN, SOCKET}:
                self._write_host_root_directory(directory, paths)
            if paths & {RUN, SOCKET}:
                await self._serve_docker_socket(container, directory)
            mounts = [*resolve_host_paths(container.mounts, directory)]
            await _make_mount_points(mounts, directory / "host", keeper)
        except OSError as error:
            raise Failed(f"cannot make the files of the host: {error}") from None

    def _write_host_root_directory(self, directory: Path, paths: set[str]) -> None:
        root = directory / "host/root"
        asked = [
            path
            for path in paths
            if is_path_in_folders(path, DOCKER_ROOT) and not is_path_in_folders(path, VOLUMES_ROOT)
        ]
        for path in (*FOLDERS, *asked):
            _make_folders(root, PurePosixPath(path).relative_to("/"))
        (directory.parent.parent / "volumes").mkdir(exist_ok=True)
        write(root / "etc/hostname", f"{self.name}\n")
        write(root / "etc/machine-id", f"{self.engine_id().replace('-', '')}\n")
        write(root / "etc/os-release", f'NAME=Shoal\nID=shoal\nPRETTY_NAME="{OPERATING_SYSTEM}"\n')

    async def _serve_docker_socket(self, container: ContainerRecord, directory: Path) -> None:
        path = directory / "host/run/docker.sock"
        path.parent.mkdir(parents=True, exist_ok=True)
        path.parent.parent.chmod(0o700)  # so only this container reaches the socket, as any of its users
        path.parent.chmod(0o755)
        path.unlink(missing_ok=True)
        folder = os.open(path.parent, os.O_RDONLY)
        try:  # the real path may be too long for a socket
            listening = unix_socket.listen(Path(f"/proc/self/fd/{folder}/{path.name}"))
        finally:
            os.close(folder)
        path.chmod(0o666)
        self._servers[directory] = server = HttpServer(self.api_for(container), path)
        await server.serve(listening)

    def close(self, directory: Path) -> None:
        """Stop serving the docker.sock that an exited container has mounted.

        Requests in progress run to their end, because the container may have asked for its own restart.
        """
        if (server := self._servers.pop(directory, None)) is not None:
            self._closing.add(closing := start_task(server.shut_down_gracefully(), "socket of a container"))
            closing.add_done_callback(self._closing.discard)

    async def stop(self) -> None:
        """Stop serving the docker.sock of every container, and cancel the requests in progress."""
        servers, self._servers = self._servers, {}
        for closing in list(self._closing):
            closing.cancel()
        await asyncio.gather(*(server.stop() for server in servers.values()))
