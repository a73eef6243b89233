"""Gathers all that the guest of a submission sees: Shoal, docker, /usr, and the lab's images and packages."""

import hashlib
import shutil
import sys
import threading
from collections.abc import Collection, Iterator, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass
from functools import lru_cache
from pathlib import Path

from shoal.course.guest import packages
from shoal.course.guest.images import LabImage, fetch_lab_images, images_for_submission
from shoal.course.guest.messages import GuestSetup
from shoal.course.lab import Lab
from shoal.course.loading.lab_files import requirements_of
from shoal.course.loading.load import FILE, LabFile
from shoal.course.shell import docker_programs, mentions
from shoal.engines.guest.archives import system
from shoal.engines.guest.archives.built_in import pack_built_in_images, pack_owned_folders, pack_pip
from shoal.engines.guest.archives.cpio import CachedArchive
from shoal.engines.guest.kernel.build import find_or_build_kernel
from shoal.engines.guest.machine import BootConfig
from shoal.engines.guest.messages import Image
from shoal.engines.guest.modes import detect_jail_method
from shoal.engines.progress import Progress
from shoal.node.builtin_images.interpreter import PythonInterpreter, probe_interpreter
from shoal.node.builtin_images.programs import find_init_program
from shoal.node.builtin_images.root_trees import IMAGES_CACHE
from shoal.node.builtin_images.small_images import RECIPES
from shoal.node.errors import Unavailable
from shoal.scenario.files.node_settings import has_internet
from shoal.system.advice.packages import install_command
from shoal.system.linux import jail
from shoal.system.machine.architecture import why_no_guest_kernel

DATE = 1_767_225_600
"""1 January 2026, as in a simulation."""
BASIC_IMAGES = ("alpine", "host")
"""Checks run alpine. "host" brings the parts of /etc that the programs in /usr need."""
SYSTEM_PYTHON = Path("/usr/bin/python3")
_fetching = threading.Lock()


@dataclass(frozen=True, slots=True)
class LabSupplies:
    """The images and packages of a lab, in the cache."""

    images: tuple[LabImage, ...] = ()
    archives: tuple[CachedArchive, ...] = ()
    """The wheels, and the Python of the tests."""

    @property
    def digest(self) -> str:
        """A hash of their contents, so that a class is graded again after one of them has changed."""
        parts = [image.document for image in self.images] + [part.digest.encode() for part in self.archives]
        return hashlib.sha256(b"".join(parts)).hexdigest() if parts else ""


def fetch_supplies(file: LabFile) -> LabSupplies:
    """Return a lab's images and packages. Only the first call for a lab needs its registries.

    Raises LabError, NodeError.
    """
    with _fetching:  # the threads of one class share the answer, and its warnings
        return _fetch_supplies(file)


@lru_cache(8)
def _fetch_supplies(file: LabFile) -> LabSupplies:
    lab, progress, files = file.parse_with_seed(0), Progress(), dict(file.files)
    images: tuple[LabImage, ...] = ()
    if lab.images:
        images = tuple(fetch_lab_images(lab.images, lambda: _boot_without_images(progress), progress))

    archives, wheels = [], None
    allowed = requirements_of(lab.packages, files)
    if allowed:
        wheels = packages.fetch_wheels(allowed, _pythons_of_submissions(images), progress)
        archives.append(packages.pack_wheels(wheels))

    if lab.tests is not None:
        for_tests = allowed
        if lab.tests.packages is not None:
            for_tests = requirements_of(lab.tests.packages, files)
            if for_tests:
                wheels = packages.fetch_wheels(for_tests, [packages.OWN_PYTHON], progress)
        archives.append(packages.pack_tests_python(for_tests, wheels))
    return LabSupplies(images, tuple(archives))


def _pythons_of_submissions(images: Sequence[LabImage]) -> set[packages.PythonTarget]:
    """Return each Python into which a submission can install packages."""
    minor_version = int(_python_of_built_in_image().version.partition(".")[2])
    pythons = {packages.OWN_PYTHON, packages.PythonTarget(minor_version)}
    for image in images:
        pythons.update(image.pythons)
    return pythons


def _python_of_built_in_image() -> PythonInterpreter:
    """Return Shoal's own Python, as a student's cluster has it, but without its virtual environment."""
    python = probe_interpreter(Path(sys.executable).resolve())
    # The guest sees its whole installation, which must have nothing else of the teacher.
    has_private_files = python.editable or Path(python.home).parent.name == ".local"
    if has_private_files and SYSTEM_PYTHON.exists():
        return probe_interpreter(SYSTEM_PYTHON)
    return python


def _boot_without_images(progress: Progress) -> BootConfig:
    kernel = find_or_build_kernel(progress, downloads=has_internet())
    return BootConfig(kernel, [archive.path for archive in system.pack_system_archives(progress).values()])


def prepare_boot(
    file: LabFile, lab: Lab, folder: str, files: Mapping[str, bytes], *, trusts: bool
) -> tuple[BootConfig, GuestSetup]:
    """Prepare a guest for a submission's ``files``, which lie in a folder of the name ``folder``.

    Raises NodeError, with what to install, if real programs cannot run on this machine. Raises LabError if an
    image or a package of the lab cannot be had.
    """
    assert lab.cluster is not None, "a program is graded without a guest"
    _check_machine(trusts=trusts)
    downloads, bare = has_internet(), _boot_without_images(Progress())
    supplies = fetch_supplies(file)
    # The slash keeps a file of the lab apart from a submitted file of the same name.
    texts = {**files, **{f"/{path}": content for path, content in file.files}}
    images = images_for_submission(supplies.images, lab, texts)
    texts[f"/{FILE}"] = file.text.encode()  # only now, because it names all images of the lab

    bases = {name for image in images for name in image.built_in}
    archives = [*_pack_images(texts, bases, downloads=downloads), *supplies.archives]
    archives += _pack_programs(texts, downloads=downloads)

    # Neither all of /opt nor the teacher's virtual environment, which built-in images show on a live cluster.
    shared = [path for path in jail.FOLDERS if Path(path).is_dir() and not Path(path).is_symlink()]
    archives += pack_owned_folders(shared)
    python = _python_of_built_in_image()
    archives += pack_pip(python.executable)
    installation = Path(python.home).parent
    if not any(installation.is_relative_to(path) for path in shared):
        shared.append(str(installation))

    layers = dict.fromkeys(Path(layer) for image in images for layer in image.archives)
    paths = [*bare.archives, *(archive.path for archive in archives), *layers]
    setup = GuestSetup(
        lab.cluster,
        tuple(Image((image.name,), image.document) for image in images),
        dict(file.files),
        folder,
        files,
        lab.images,
        str(python.executable),
    )
    return BootConfig(bare.kernel, paths, shared, date=DATE), setup


def _check_machine(*, trusts: bool) -> None:
    """Raise Unavailable, with the remedy, unless this machine can run a submission's guest."""
    if reason := why_no_guest_kernel():
        raise Unavailable(
            f"{reason}: grade it on an x86-64 machine, or start the lab with --live, "
            "type the answer's commands, and check that cluster"
        )
    why_no_jail = detect_jail_method().reason
    if why_no_jail and not trusts:
        raise Unavailable(why_no_jail)
    if not shutil.which("curl"):
        raise Unavailable(f"the image nginx needs curl: {install_command('curl')}")


def _pack_programs(texts: Mapping[str, bytes], *, downloads: bool) -> list[CachedArchive]:
    """Pack docker and its helpers. docker-init may be missing, unless a file names it."""
    programs = docker_programs(texts)
    try:
        programs["docker-init"] = find_init_program(IMAGES_CACHE, downloads=downloads)
    except Unavailable:
        if mentions(texts, "init"):
            raise
    return [system.pack_program_archive(name, path) for name, path in programs.items()]


def _pack_images(
    texts: Mapping[str, bytes], bases: Collection[str], *, downloads: bool
) -> Iterator[CachedArchive]:
    """Pack the built-in images. One that no file names is neither downloaded nor missed."""
    for name in dict.fromkeys((*BASIC_IMAGES, *RECIPES, "nicolaka/netshoot")):
        if name in (*BASIC_IMAGES, *bases) or mentions(texts, name):
            yield from pack_built_in_images([name], None, downloads=downloads).archives.values()
        else:
            with suppress(Unavailable):
                yield from pack_built_in_images([name], None, downloads=False).archives.values()
