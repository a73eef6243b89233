"""Packs the virtual environment of the image `python`, so that the guest sees it at a fixed path.

The copy keeps runs reproducible. With the original environment, a run would depend on its path, its owner,
the order of its directory entries, and which modules happen to be compiled. The base interpreter is not
copied: the guest reads it from this machine.
"""

import os
import re
import shutil
from collections.abc import Iterator, Mapping
from dataclasses import dataclass
from functools import partial
from pathlib import Path

from shoal.engines.guest.archives import mounts, system
from shoal.engines.guest.archives.cpio import CachedArchive, walk_sorted
from shoal.engines.guest.archives.images import ScenarioImageArchives
from shoal.engines.progress import Progress
from shoal.node.builtin_images.interpreter import PythonInterpreter
from shoal.node.builtin_images.layers import cache_key
from shoal.system.versions import code_digest

PLACE = "/shoal/venv"
BYTES_MAX = 1 << 30
"""The size limit for copying an environment into each guest's memory. Larger ones are read in place."""
LEFT_OUT = ("__pycache__", "bin/[Aa]ctivate*", "*.dist-info/REQUESTED", "*.dist-info/uv_cache.json")
WITH_PATHS = ("*.pth", "*.egg-link", "__editable__*.py", "*.dist-info/direct_url.json")
LONG_SHEBANG = re.compile(rb"""\A#!/bin/sh\n'''exec' ["']?(.*?)["']? "\$0" "\$@"\n' '''""")
"""How pip and uv begin a script if the path of Python is long, or has a space."""


@dataclass(frozen=True, slots=True)
class VirtualEnvironment:
    """A virtual environment that can be copied into the guest."""

    python: PythonInterpreter

    @classmethod
    def of_interpreter(
        cls, python: PythonInterpreter, images: ScenarioImageArchives, progress: Progress
    ) -> VirtualEnvironment | None:
        """Return an interpreter's virtual environment; None if there is none, or it cannot be relocated."""
        environment = cls(python)
        if not (environment.root_folder / "pyvenv.cfg").is_file():
            return None
        if reason := environment._why_not_relocatable(images):
            progress.log(
                f"The guest reads {environment.root_folder} from its place, because {reason}. "
                "So its runs replay only with this copy of that environment."
            )
            return None
        return environment

    @property
    def root_folder(self) -> Path:
        return self.python.executable.parents[1]

    @property
    def editable_source_folders(self) -> list[Path]:
        """The source folders of the packages installed in editable mode, except for Shoal itself.

        These folders are copied into the guest together with the sources of bind mounts.
        """
        return [folder for folder in self.python.editable if folder != code_digest.ROOT.parent]

    @property
    def guest_interpreter_path(self) -> str:
        """The path of the environment's interpreter inside the guest."""
        return f"{PLACE}/bin/{self.python.executable.name}"

    def contains_path(self, path: Path) -> bool:
        """Return whether a path on the real machine is inside this venv or one of its editable packages."""
        moved = (self.root_folder, *self.python.editable)
        return any(path.resolve().is_relative_to(folder.resolve()) for folder in moved)

    def pack_cpio_archive(self, mounted: mounts.GuestMountMapper, progress: Progress) -> CachedArchive:
        """Pack the virtual environment into a cached cpio archive. Raises NodeError.

        Its scripts, symlinks and .pth files contain paths of the real machine. These are rewritten to the
        matching paths in the guest.
        """
        places = {
            str(project): mounted.guest_path_of(str(project)) for project in self.editable_source_folders
        }
        if code_digest.ROOT.parent in self.python.editable:
            places[str(code_digest.ROOT.parent)] = f"/{system.SITE}"
        places |= {str(self.root_folder): PLACE, str(self.root_folder.resolve()): PLACE}
        paths = [*self._paths_to_pack()]

        def copy_environment(root: Path) -> None:
            progress.log(
                f"Packing {self.root_folder} for the image python in the guest, once. That can take minutes."
            )
            (top := root / PLACE.lstrip("/")).mkdir(parents=True)
            for path in paths:
                _copy_with_guest_paths(path, top / path.relative_to(self.root_folder), places)

        state = [(str(path), path.is_dir() or path.lstat().st_ctime_ns) for path in paths]
        key = cache_key(state, places, Path(__file__).read_bytes())
        return system.pack_staged_folder(f"venv-{key}", copy_environment, self.python.executable.resolve())

    def _paths_to_pack(self) -> Iterator[Path]:
        """Yield the environment's paths, except the logs and stamp files that tools leave at its top."""
        for top in sorted(self.root_folder.iterdir()):
            if top.is_dir() or top.name == "pyvenv.cfg":
                yield from walk_sorted(top, _is_excluded_from_archive)

    def _why_not_relocatable(self, images: ScenarioImageArchives) -> str:
        if images.any_image_refers_to_folder(self.root_folder):
            return "a built image refers to that path"
        if self.contains_path(self.python.executable):
            return "it has its own copy of Python"
        is_output = partial(mounts.is_generated_output, [self.root_folder])
        try:
            sources = [
                path for project in self.editable_source_folders for path in walk_sorted(project, is_output)
            ]
            if sum(path.lstat().st_size for path in self._paths_to_pack()) > BYTES_MAX:
                return f"it has more than {BYTES_MAX >> 20} MB"
            if sum(path.lstat().st_size for path in sources) > mounts.BYTES_MAX // 2:
                return f"its editable packages have more than {mounts.BYTES_MAX >> 21} MB"
            for path in filter(Path.is_file, sources):
                path.open("rb").close()
        except OSError as error:
            return f"{error.filename} cannot be copied ({error.strerror})"
        return ""


def _is_excluded_from_archive(path: Path) -> bool:
    return any(map(path.match, LEFT_OUT))


def _copy_with_guest_paths(source: Path, target: Path, places: Mapping[str, str]) -> None:
    """Copy one entry of a Python venv, rewriting any paths of the real machine to paths in the guest."""
    if source.is_symlink():
        target.symlink_to(os.fsdecode(_replace_host_paths(os.readlink(bytes(source)), places)))
    elif source.is_dir():
        target.mkdir()
    elif source.name == "pyvenv.cfg":
        target.write_bytes(re.sub(rb"(?m)^(command|prompt) =.*\n", b"", source.read_bytes()))
    elif source.match("*.dist-info/RECORD"):  # it has the hashes and sizes of the files with paths
        names = [line.rsplit(b",", 2)[0] for line in source.read_bytes().splitlines()]
        target.write_bytes(b"".join(name + b",,\n" for name in names if not name.endswith(b".pyc")))
    elif any(map(source.match, WITH_PATHS)) or (source.match("bin/*") and source.read_bytes()[:2] == b"#!"):
        target.write_bytes(_replace_host_paths(LONG_SHEBANG.sub(rb"#!\1", source.read_bytes()), places))
    else:
        shutil.copyfile(source, target)


def _replace_host_paths(text: bytes, places: Mapping[str, str]) -> bytes:
    """Rewrite paths of the real machine in ``text`` to their paths in the guest, including file:// URLs."""
    spellings = {os.fsencode(folder): os.fsencode(place) for folder, place in places.items()}
    spellings |= {Path(old).as_uri().encode(): Path(new).as_uri().encode() for old, new in places.items()}
    choices = b"|".join(map(re.escape, sorted(spellings, key=len, reverse=True)))
    return re.sub(rb"(?<![\w./-])(%b)(?![\w.-])" % choices, lambda found: spellings[found[1]], text)
