"""Gathers all that the guest of a submission sees: Shoal, docker, the built-in images and /usr."""

from __future__ import annotations

import shutil
from collections.abc import Iterator, Mapping
from contextlib import suppress
from pathlib import Path

from shoal.advice.packages import install_command
from shoal.course.script.shell import docker_programs, mentions
from shoal.guest.archives import system
from shoal.guest.archives.built_in import pack_built_in_images, pack_owned_folders
from shoal.guest.archives.cpio import CachedArchive
from shoal.guest.kernel.build import find_or_build_kernel
from shoal.guest.machine import BootConfig
from shoal.guest.modes import detect_jail_method
from shoal.guest.progress import Progress
from shoal.linux import jail
from shoal.machine.architecture import why_no_guest_kernel
from shoal.node.edge.builtin_images.programs import find_init_program
from shoal.node.edge.builtin_images.root_trees import IMAGES_CACHE
from shoal.node.edge.builtin_images.small_images import RECIPES
from shoal.node.errors import Unavailable
from shoal.scenario.files.node_settings import has_internet

DATE = 1_767_225_600
"""1 January 2026, as in a simulation."""
BASIC_IMAGES = ("alpine", "host")
"""Checks run alpine. "host" brings the parts of /etc that the programs in /usr need."""


def prepare_boot(texts: Mapping[str, bytes], progress: Progress, *, trusts: bool) -> BootConfig:
    """Prepare a guest for the files of a submission and its lab.

    Raises NodeError, with what to install, if real programs cannot run on this machine.
    """
    if reason := why_no_guest_kernel():
        raise Unavailable(
            f"{reason}: grade it on an x86-64 machine, or start the lab with --live, "
            "type the answer's commands, and check that cluster"
        )
    if (reason := detect_jail_method().reason) and not trusts:
        raise Unavailable(reason)
    if not shutil.which("curl"):
        raise Unavailable(f"the image nginx needs curl: {install_command('curl')}")
    downloads = has_internet()
    kernel = find_or_build_kernel(progress, downloads=downloads)
    archives = [*system.pack_system_archives(progress).values(), *_pack_images(texts, downloads=downloads)]
    programs = docker_programs(texts)
    try:
        programs["docker-init"] = find_init_program(IMAGES_CACHE, downloads=downloads)
    except Unavailable:
        if mentions(texts, "init"):
            raise
    archives += [system.pack_program_archive(name, path) for name, path in programs.items()]
    # Neither /opt nor the teacher's Python environment, which built-in images show on a live cluster.
    shared = [folder for folder in jail.FOLDERS if Path(folder).is_dir() and not Path(folder).is_symlink()]
    archives += pack_owned_folders(shared)
    return BootConfig(kernel, [archive.path for archive in archives], shared, date=DATE)


def _pack_images(texts: Mapping[str, bytes], *, downloads: bool) -> Iterator[CachedArchive]:
    """Pack the built-in images. One that no file names is neither downloaded nor missed."""
    for name in dict.fromkeys((*BASIC_IMAGES, *RECIPES, "nicolaka/netshoot")):
        if name in BASIC_IMAGES or mentions(texts, name):
            yield from pack_built_in_images([name], None, downloads=downloads).archives.values()
        else:
            with suppress(Unavailable):
                yield from pack_built_in_images([name], None, downloads=False).archives.values()
