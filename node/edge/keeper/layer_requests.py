"""The requests about the files of images. Each runs in a process of its own: see archives.confine."""

from __future__ import annotations

import os
from typing import Any

from . import archives
from .programs import Answer, Programs

# The methods import what they need: a keeper that runs only built-in images stays small.


class LayerRequests:
    """Requests about layers."""

    def __init__(self, programs: Programs) -> None:
        self._programs = programs

    def unpack_layer(self, answer: Answer, opened: list[int], directory: str, is_layer: bool) -> None:
        """Extract what comes from a pipe into a new directory. Answers with the size of its files."""
        from . import layers

        def work() -> dict[str, Any]:
            os.mkdir(directory)
            archives.confine(directory)
            with os.fdopen(opened[0], "rb", layers.PIECE_BYTES) as pipe:
                return layers.unpack(pipe, is_layer=is_layer)

        self._programs.fork(work, answer)

    def pack_layer(
        self, answer: Answer, _: list[int], directory: str, archive: str, left_out: list[str]
    ) -> None:
        """Write what a container has changed into a file. Answers with the number of files."""
        from . import layers

        def work() -> dict[str, Any]:
            with open(archive, "wb") as file:
                archives.confine(directory)
                return layers.pack(file, left_out)

        self._programs.fork(work, answer)

    def select_files(
        self, answer: Answer, _: list[int], place: dict[str, Any], archive: str, **wanted: Any
    ) -> None:
        """Pack files of an image or folder. Answers with what it has found."""
        from . import copying

        def work() -> dict[str, Any]:
            with open(archive, "w+b") as file:
                archives.enter(**place)
                return copying.select(archive=file, **wanted)

        self._programs.fork(work, answer)

    def copy_files(
        self, answer: Answer, _: list[int], place: dict[str, Any], sources: list[str], **wanted: Any
    ) -> None:
        """Extract what select_files has packed onto an image."""
        from . import copying

        def work() -> dict[str, Any]:
            opened = [open(source, "rb") for source in sources]  # noqa: SIM115 - this process ends
            archives.enter(**place)
            copying.copy(opened, **wanted)
            return {}

        self._programs.fork(work, answer)
