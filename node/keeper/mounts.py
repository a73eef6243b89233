"""Prepares a container's mount sources: creates folders, mounts tmpfs volumes, and fills new volumes."""

import contextlib
import os
import stat
import subprocess
from typing import TypedDict

from shoal.system.linux import syscalls

from . import archives, files, own_id, source_paths
from .messages import ReplySender
from .programs import ContainerProcessManager


class MountSource(TypedDict):
    """Tells the keeper how to prepare a volume or a bind-mounted path before a container starts."""

    path: str
    subpath: str
    follows_links: bool
    creates: bool
    """Whether a missing source is created as a directory."""
    tmpfs: str | None
    """For a volume of type tmpfs: the options of that file system."""
    fills_from: str
    """The path in the container whose files an empty source gets; "" for none."""


class MountRequestHandlers:
    """The keeper's handlers for the requests that prepare and release containers' volumes and bind mounts."""

    def __init__(self, programs: ContainerProcessManager) -> None:
        self._programs = programs
        self._users: dict[str, set[str]] = {}
        """The running containers of each mounted tmpfs volume, by its path."""

    def inspect_source(self, reply: ReplySender[source_paths.SourceFacts], path: str) -> None:
        """Reply with what a container would find at the source of a bind mount."""
        reply.send(source_paths.inspect_source(path))

    def sample_owners(self, reply: ReplySender[list[int]], path: str) -> None:
        """Reply with the owner of a mount's source, and those of the first files in it."""
        self._programs.run_in_child(lambda: own_id.sample_owners(path), reply)

    def may_have_private_files(self, reply: ReplySender[bool], path: str) -> None:
        """Reply whether a mount's source may have files that only the user can read."""
        self._programs.run_in_child(lambda: own_id.may_have_private_files(path), reply)

    def prepare_sources(
        self, reply: ReplySender[None], directory: str, sources: list[MountSource], is_limited: bool
    ) -> None:
        """Prepare a container's volumes and bind mounts before it starts.

        This creates missing folders, mounts tmpfs volumes, and copies the image's files into empty volumes.
        Set ``is_limited`` if the container was created by another container through docker.sock. The copying
        then runs in a chroot, for safety.
        """
        with contextlib.ExitStack() as opened:
            copies = []
            for source in sources:
                path = source["path"]
                if source["creates"] and not source["follows_links"]:
                    os.close(files.open_without_symlinks(path, creates=True))
                elif source["creates"] and not os.path.exists(path):  # it may also be a file
                    os.makedirs(path)
                if source["tmpfs"] is not None:
                    if path not in self._users:
                        _mount_tmpfs(path, source["tmpfs"])
                    self._users.setdefault(path, set()).add(directory)
                if source["fills_from"] and (
                    ends := _open_image_and_volume_folders(f"{directory}/root", source, opened)
                ):
                    copies.append(ends)

            def fill_volumes() -> None:
                for ends in copies:
                    (_copy_tree_chrooted if is_limited else _copy_tree)(*ends)
                    if own_id.of_container(directory):
                        own_id.return_files_to_root(ends[1])

            if copies:
                self._programs.run_in_child(fill_volumes, reply)
            else:
                reply.send(None)

    def release_sources(self, reply: ReplySender[None], directory: str) -> None:
        """Release the tmpfs volumes of the exited container in ``directory``.

        A volume that no other running container uses is unmounted, which discards its files.
        """
        for path, users in list(self._users.items()):
            users.discard(directory)
            if not users:
                del self._users[path]
                syscalls.unmount_if_mounted(path)
        reply.send(None)


def _mount_tmpfs(path: str, options: str) -> None:
    try:
        syscalls.mount("tmpfs", path, "tmpfs", syscalls.MS_NOSUID | syscalls.MS_NODEV, options)
    except OSError as error:
        raise OSError(error.errno, f"failed to mount local volume with {options}: {error.strerror}") from None


def _open_image_and_volume_folders(
    root: str, source: MountSource, opened: contextlib.ExitStack
) -> tuple[int, int] | None:
    """Open the source and target directories for filling a new volume with the image's files.

    Returns both file descriptors, or None if either directory is missing or the volume is not empty.
    """
    flags = os.O_RDONLY | os.O_DIRECTORY
    try:
        # Without the machine's folders, or a volume at /opt would get a copy of all that is installed there.
        opened.callback(os.close, top := syscalls.open_tree(root, is_recursive=False))
        opened.callback(os.close, origin := syscalls.open_in_root(top, source["fills_from"], flags))
        opened.callback(os.close, volume := os.open(source["path"], flags))
        opened.callback(os.close, target := files.open_subpath(volume, source["subpath"] or ".", flags))
    except FileNotFoundError, NotADirectoryError:
        return None
    with os.scandir(target) as entries:
        return None if any(entries) else (origin, target)


def _copy_tree(origin: int, target: int) -> None:
    command = ["cp", "-a", f"/proc/self/fd/{origin}/.", f"/proc/self/fd/{target}/"]
    subprocess.run(command, check=False, pass_fds=[origin, target])


def _copy_tree_chrooted(origin: int, target: int) -> None:
    """Copy a directory tree by piping a tar stream between two chrooted processes.

    Unlike cp, this cannot be led outside either tree by a symlink that a container creates meanwhile.
    """
    import tarfile

    read, write = os.pipe()
    children = []
    for root, end, unused in ((origin, write, read), (target, read, write)):
        if child := os.fork():
            children.append(child)
            continue
        code = 1
        try:
            os.close(unused)
            archives.chroot_into(f"/proc/self/fd/{root}")
            with os.fdopen(end, "wb" if end == write else "rb") as pipe:
                if end == read:
                    archives.unpack("/", pipe)
                    pipe.read()  # the padding, which the other process still writes
                else:
                    with tarfile.open(fileobj=pipe, mode="w|", format=tarfile.PAX_FORMAT) as tar:
                        tar.add("/", ".")
            code = 0
        finally:
            os._exit(code)
    os.close(read)
    os.close(write)
    statuses = [os.waitpid(child, 0)[1] for child in children]
    if any(statuses):
        raise OSError("the files of the image cannot be copied into a volume")
    found = os.fstat(origin)
    os.fchown(target, found.st_uid, found.st_gid)
    os.fchmod(target, stat.S_IMODE(found.st_mode))
