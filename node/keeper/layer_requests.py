"""The keeper's requests for image layers. Each runs in a child process, chrooted if it reads an archive."""

import io
import os
import shutil
import subprocess

from . import archives, own_id
from .archives import ContainerRootfsSpec
from .messages import ReplySender
from .programs import ContainerProcessManager

# The methods import what they need: a keeper that runs only built-in images stays small.


class LayerRequestHandlers:
    """Handlers for the requests that pack, unpack and copy the files of images."""

    def __init__(self, programs: ContainerProcessManager) -> None:
        self._programs = programs

    def unpack_layer(self, reply: ReplySender[tuple[int, bool]], directory: str, is_layer: bool) -> None:
        """Extract a tar stream into a new directory, from the pipe that came with the request.

        Replies with the total size of the files, and whether any uid or gid was too high for containers.
        """
        from . import layers

        def work() -> tuple[int, bool]:
            os.mkdir(directory)
            archives.chroot_into(directory)
            with io.BufferedReader(io.FileIO(reply.received_fds[0]), layers.PIECE_BYTES) as pipe:
                return layers.unpack(pipe, is_layer=is_layer)

        self._programs.run_in_child(work, reply)

    def pack_layer(self, reply: ReplySender[int], directory: str, archive: str, left_out: list[str]) -> None:
        """Write a container's changes as a tar archive; reply with the number of files."""
        from . import layers

        def work() -> int:
            with open(archive, "wb") as file:
                own_id.enter_user_namespace(os.path.dirname(directory))
                archives.chroot_into(directory)
                return layers.pack(file, left_out)

        self._programs.run_in_child(work, reply)

    def convert_to_own_id(self, reply: ReplySender[None], directory: str, own: tuple[int, int, bool]) -> None:
        """Make a container that has never run one whose user is the user who runs Shoal."""
        self._programs.run_in_child(lambda: own_id.convert_container(directory, own_id.OwnId(*own)), reply)

    def copy_shifted(
        self, reply: ReplySender[None], layer: str, copy: str, own: tuple[int, int, bool]
    ) -> None:
        """Copy a layer for such containers."""
        self._programs.run_in_child(lambda: own_id.copy_shifted(layer, copy, own_id.OwnId(*own)), reply)

    def link_or_copy(self, reply: ReplySender[None], layer: str, copy: str) -> None:
        """Copy a layer with its owners, as hard links if both lie on one file system."""

        def work() -> None:
            for options in ("-al", "-a"):
                done = subprocess.run(
                    ["cp", options, "--", layer, copy],
                    capture_output=True,
                    text=True,
                    errors="replace",
                    check=False,
                )
                if not done.returncode:
                    return
                shutil.rmtree(copy, ignore_errors=True)
            raise OSError(done.stderr.partition("\n")[0])

        self._programs.run_in_child(work, reply)

    def select_files(
        self,
        reply: ReplySender[tuple[str, int, bool]],
        root: ContainerRootfsSpec,
        archive: str,
        patterns: tuple[str, list[str]],
        extracts: bool,
        parents: bool,
    ) -> None:
        """Pack the source files of a Dockerfile's COPY or ADD from ``root`` into the tar file ``archive``.

        ``patterns`` holds the source's glob pattern and a list of patterns to exclude. Replies with a digest
        of the content, the number of matches, and whether the match is a single file.
        """
        from . import copying

        def work() -> tuple[str, int, bool]:
            with open(archive, "w+b") as file:
                archives.enter_container_root(**root)
                if parents:
                    return copying.pack_matching_files_with_parents(*patterns, file)
                return copying.pack_matching_files(*patterns, file, extracts=extracts)

        self._programs.run_in_child(work, reply)

    def copy_files(
        self,
        reply: ReplySender[None],
        root: ContainerRootfsSpec,
        sources: list[str],
        destination: str,
        owner_and_mode: tuple[str, int | str | None],
        is_file: bool,
    ) -> None:
        """Complete a Dockerfile's COPY or ADD: extract the tar files ``sources`` into the image ``root``."""
        from . import copying

        def work() -> None:
            opened = [open(source, "rb") for source in sources]  # noqa: SIM115 - this process ends
            archives.enter_container_root(**root)
            copying.extract_copied_files(opened, destination, *owner_and_mode, is_file=is_file)

        self._programs.run_in_child(work, reply)
