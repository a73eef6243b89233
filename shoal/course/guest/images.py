"""Fetches the images that a lab allows, once, and chooses those that a submission's guest gets.

A guest has no internet, and a tag can move while a class is graded. With the cache, all get the same image.
"""

import hashlib
import mmap
import os
import re
import shutil
from collections import Counter
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import suppress
from pathlib import Path

import msgspec

from shoal.course.guest.packages import PythonTarget
from shoal.course.lab import Lab, LabError
from shoal.course.shell import has_word
from shoal.docker.local_engines import LocalEngines
from shoal.engines.guest.archives.images import collect_original_image
from shoal.engines.guest.kernel.build import CACHE
from shoal.engines.guest.machine import BootConfig, GuestExitedEarly
from shoal.engines.progress import Progress
from shoal.node.builder.dockerfile import parse
from shoal.node.builder.stages import referenced_stages_and_images, split_into_stages
from shoal.node.builtin_images.layers import build_folder_once
from shoal.node.errors import InvalidParameter
from shoal.node.model.reference import parse_image_reference
from shoal.node.runtime import catalogue
from shoal.node.text import decode_text
from shoal.system.decoding import prepared
from shoal.testbed.interface import Unsupported

RECORD = "image.json"
_STANDARD_LIBRARY = re.compile(rb"/lib(?:64)?/python3\.(\d+)/os\.py\0")
_MUSL = b"/ld-musl-x86_64.so.1\0"


class LabImage(msgspec.Struct, frozen=True):
    """An image of a lab in the cache."""

    name: str
    document: bytes
    archives: tuple[str, ...]
    """The paths of the cpio archives with its layers."""
    built_in: tuple[str, ...]
    """The built-in image on which it is based, if any."""
    pythons: tuple[PythonTarget, ...]


def fetch_lab_images(
    names: Sequence[str], boot: Callable[[], BootConfig], progress: Progress
) -> list[LabImage]:
    """Return a lab's images from the cache, the user's engine or their registries.

    An image that cannot be had is left out if a built-in image can stand in for it. Raises LabError,
    NodeError.
    """
    engines, images = LocalEngines(is_enabled=True), []
    for name in names:
        if catalogue.can_only_name_built_in_image(parse_image_reference(name)):
            continue
        try:
            local = engines.find(name)
            images.append(_cached_image(name, local.id if local else "", boot, progress))
        except (Unsupported, GuestExitedEarly) as error:
            if catalogue.find_built_in_image(name) is None:
                raise LabError(str(error)) from None
            progress.log(f"Warning: with the imitation of {name}, failures are undecided, because {error}.")
    return images


def _cached_image(name: str, local_id: str, boot: Callable[[], BootConfig], progress: Progress) -> LabImage:
    """Return the engine's version of an image. If the engine has none, return the last one, or pull it."""
    full_name = str(parse_image_reference(name))
    versions = CACHE / "lab-images" / hashlib.sha256(full_name.encode()).hexdigest()[:16]
    records = [record for record in versions.glob(f"*/{RECORD}") if record.parent.suffix != ".new"]
    earlier = sorted(records, key=lambda record: record.stat().st_mtime_ns)
    folder = versions / (local_id.removeprefix("sha256:")[:16] or "pulled")
    if earlier and not local_id:
        folder = earlier[-1].parent

    def fetch(new: Path) -> None:
        progress.log(f"Fetching the lab's image {name}, once.")
        packed = collect_original_image(name, boot, progress)
        archives = []
        for number, layer in enumerate(packed.layers.values()):
            # The guest's own copy goes when the layer leaves the store.
            try:
                os.link(layer.path, new / f"{number}.cpio")
            except OSError:
                shutil.copyfile(layer.path, new / f"{number}.cpio")
            archives.append(f"{number}.cpio")
        pythons = _find_pythons([new / archive for archive in archives])
        image = LabImage(full_name, packed.stored[0].document, tuple(archives), (*packed.built_in,), pythons)
        (new / RECORD).write_bytes(msgspec.json.encode(image))

    stored = msgspec.json.decode(
        (build_folder_once(folder, fetch) / RECORD).read_bytes(), type=prepared(LabImage)
    )
    return msgspec.structs.replace(stored, archives=tuple(str(folder / file) for file in stored.archives))


def _find_pythons(archives: Sequence[Path]) -> tuple[PythonTarget, ...]:
    """Return the versions of Python in an image, by the names of the files in its layers."""
    minors: set[int] = set()
    is_musl = False
    for path in archives:
        with path.open("rb") as file, mmap.mmap(file.fileno(), 0, access=mmap.ACCESS_READ) as content:
            minors |= set(map(int, _STANDARD_LIBRARY.findall(content)))
            # The files of a layer lie in its folder "files".
            is_musl |= any(content.find(folder + _MUSL) >= 0 for folder in (b"files/lib", b"files/usr/lib"))
    return tuple(PythonTarget(minor, is_musl) for minor in sorted(minors))


def images_for_submission(images: Sequence[LabImage], lab: Lab, files: Mapping[str, bytes]) -> list[LabImage]:
    """Return the images that the test command, or the ``files`` of a lab and its submission, may use.

    Each image takes the guest's memory and time, and a lab may allow a dozen versions of Python.
    """
    dockerfiles = {image.dockerfile for image in lab.submitted_images}
    dockerfiles |= {path for path in files if re.search("dockerfile|containerfile", path, re.IGNORECASE)}
    named = {program.image for program in lab.all_programs()}
    named |= {base for path in dockerfiles for base in _bases_of(files.get(path, b""))}
    texts = [text for path, text in files.items() if path not in dockerfiles and not path.endswith(".md")]
    if lab.tests:  # a command that begins with "python" does not mean that image
        texts.append(lab.tests.command.partition("docker ")[2].encode())
    others = b"\n".join(texts)
    versions = Counter(parse_image_reference(image.name).repository_name for image in images)

    def is_used(image: LabImage) -> bool:
        reference = parse_image_reference(image.name)
        if image.name in map(_full_name, named):
            return True
        if versions[reference.repository_name] == 1:
            return has_word(others, reference.repository_name)
        spellings = [image.name]
        if reference.tag == "latest":
            spellings.append(reference.repository_name)
        pattern = re.compile(rf"(?:{'|'.join(map(re.escape, spellings))})(?![\w:.-])".encode())
        return pattern.search(others) is not None

    return list(filter(is_used, images))


def _bases_of(dockerfile: bytes) -> Iterator[str]:
    with suppress(InvalidParameter):  # the build reports the mistake
        stages, _ = split_into_stages(parse(decode_text(dockerfile, strict=False)), {}, "amd64")
        for stage in stages:
            yield stage.base
            for instruction in stage.instructions:
                yield from referenced_stages_and_images(instruction)


def _full_name(name: str) -> str:
    try:
        return str(parse_image_reference(name))
    except InvalidParameter:
        return name
