"""Handles requests about a container's files: `docker cp`, `diff` and `export`."""

import json
import posixpath
import stat
from base64 import b64encode

from ...errors import Failed, InvalidParameter, NotFound
from ...model import times
from ...model.container import ContainerRecord
from ...model.mount import MountPoint
from ...runtime.runtime import PathStat
from ..backend import EngineApiBackend
from ..http import Answer, Request, Response, StreamingResponse, json_response
from ..router import route

TAR_TYPE = "application/x-tar"
STAT_HEADER = "X-Docker-Container-Path-Stat"
KINDS = {"changed": 0, "added": 1, "deleted": 2}


class ContainerFileRoutes:
    """Routes for `docker cp`, `diff` and `export`."""

    def __init__(self, backend: EngineApiBackend) -> None:
        self._containers = backend.containers
        self._programs = backend.programs
        self._files = backend.programs.container_file_system

    @route("HEAD", "/containers/{name}/archive")
    async def stat_path(self, request: Request, name: str) -> Answer:
        """Return type and size of a path in the container."""
        return Response(200, headers=await self._stat_headers(name, _path_parameter(request)))

    async def _stat_headers(self, name: str, path: str) -> dict[str, str]:
        found = await self._files(name).stat(_absolute_path(path))
        if found is None:
            if await self._parent_is_file(name, _absolute_path(path)):
                raise Failed(f"lstat {_absolute_path(path)}: not a directory")
            raise NotFound(f"Could not find the file {path} in container {name}")
        return {STAT_HEADER: encode_path_stat(found)}

    async def _parent_is_file(self, name: str, path: str) -> bool:
        """Return whether the parent of a path in a container is a regular file, as in /etc/passwd/x."""
        found = await self._files(name).stat(posixpath.dirname(path))
        return found is not None and stat.S_ISREG(found.mode)

    @route("GET", "/containers/{name}/archive")
    async def get_archive(self, request: Request, name: str) -> Answer:
        """Return a file or directory of the container as a tar archive."""
        path = _path_parameter(request)
        head = {**await self._stat_headers(name, path), "Content-Type": TAR_TYPE}
        self._programs.emit_file_access_event(name, "archive-path")
        return StreamingResponse(self._files(name).stream_tar_archive(_absolute_path(path)), head)

    @route("GET", "/containers/{name}/shoal-out")
    async def get_out_folder(self, _request: Request, name: str) -> Answer:
        """Return what the container has written to /out as a tar archive. Docker has no such route."""
        return StreamingResponse(self._files(name).stream_out_folder(), {"Content-Type": TAR_TYPE})

    @route("PUT", "/containers/{name}/archive", streams=True)
    async def put_archive(self, request: Request, name: str) -> Answer:
        """Unpack a tar archive into a directory of the container."""
        path = _path_parameter(request)
        files, directory = self._files(name), posixpath.normpath(_absolute_path(path))
        if _is_read_only(self._containers.find(name), directory):
            await self._stat_headers(name, path)
            found = await files.stat(directory)  # a link may lead into a volume
            _check_writable(self._containers.find(name), (found and found.link_target) or directory)
        user = self._containers.find(name).spec.user if request.query_bool("copyUIDGID") else ""
        try:
            await files.extract_archive(directory, request.iter_body_chunks(), user)
        except NotFound:
            raise NotFound(f"Could not find the file {path} in container {name}") from None
        self._programs.emit_file_access_event(name, "extract-to-dir")
        return Response(200)

    @route("GET", "/containers/{name}/changes")
    async def list_changed_files(self, _request: Request, name: str) -> Answer:
        """List the files that differ from the image."""
        found = await self._files(name).changes_from_image()
        shape = [{"Path": path, "Kind": KINDS[kind]} for path, kind in found.items()]
        return json_response(shape or None)

    @route("GET", "/containers/{name}/export")
    async def export_as_tar(self, _request: Request, name: str) -> Answer:
        """Return all files of the container as a tar archive."""
        self._programs.emit_file_access_event(name, "export")
        return StreamingResponse(self._files(name).stream_tar_archive(""), {"Content-Type": TAR_TYPE})


def encode_path_stat(found: PathStat) -> str:
    """Encode a file's metadata as base64 JSON, for the HTTP header X-Docker-Container-Path-Stat."""
    shape = {
        "name": found.name,
        "size": found.size,
        "mode": to_go_file_mode(found.mode),
        "mtime": times.format_rfc3339(found.modified_s),
        "linkTarget": found.link_target,
    }
    return b64encode(json.dumps(shape).encode()).decode()


def to_go_file_mode(mode: int) -> int:
    """Turn a mode of stat(2) into Go's os.FileMode, which the engine sends."""
    bits = {
        stat.S_IFDIR: 1 << 31,
        stat.S_IFLNK: 1 << 27,
        stat.S_IFBLK: 1 << 26,
        stat.S_IFIFO: 1 << 25,
        stat.S_IFSOCK: 1 << 24,
        stat.S_IFCHR: 1 << 26 | 1 << 21,
    }
    special = {stat.S_ISUID: 1 << 23, stat.S_ISGID: 1 << 22, stat.S_ISVTX: 1 << 20}
    found = bits.get(stat.S_IFMT(mode), 0) | stat.S_IMODE(mode) & 0o777
    return found | sum(go for bit, go in special.items() if mode & bit)


def _absolute_path(path: str) -> str:
    """Make a path of `docker cp` absolute and normalize it, but keep a trailing "/" or "/.".

    Both endings make the copy follow a symlink, and "/." selects only the contents of a directory.
    """
    clean = posixpath.normpath("/" + path.lstrip("/"))
    if posixpath.basename(path.rstrip("/")) == ".":
        return posixpath.join(clean, ".")
    return posixpath.join(clean, "") if path.endswith("/") else clean


def _innermost_mount(container: ContainerRecord, directory: str) -> MountPoint | None:
    """Return the innermost mount that contains a directory; None if no mount contains it."""
    enclosing = [
        mount for mount in container.mounts if f"{directory}/".startswith(f"{mount.destination.rstrip('/')}/")
    ]
    return max(enclosing, key=lambda mount: len(mount.destination), default=None)


def _is_read_only(container: ContainerRecord, directory: str) -> bool:
    mount = _innermost_mount(container, directory)
    if mount is not None:
        return mount.read_only
    return bool(container.spec.host_config.get("ReadonlyRootfs"))


def _check_writable(container: ContainerRecord, directory: str) -> None:
    """Raise InvalidParameter if a directory is in a read-only mount or root file system."""
    if not _is_read_only(container, directory):
        return
    if _innermost_mount(container, directory) is not None:
        raise InvalidParameter("mounted volume is marked read-only")
    raise InvalidParameter("container rootfs is marked read-only")


def _path_parameter(request: Request) -> str:
    path = request.query_value("path")
    if not path:
        raise InvalidParameter("bad parameter: pathcannot be empty")  # sic, as in Docker
    return path
