"""The built-in images: they need no registry.

Each stands for real programs or, where none can run, for simulated ones. None of them is the original of its
name. The image decides what runs when no command is given.
"""

from __future__ import annotations

import functools
from collections.abc import Mapping
from dataclasses import dataclass
from datetime import datetime

from msgspec.structs import replace

from ..model.container import ContainerRecord
from ..model.image import (
    Description,
    HistoryEntry,
    ImageConfig,
    ImageFiles,
    ImageRecord,
    Layer,
    RootFileSystem,
    new_image,
)
from ..model.reference import Reference

TAG = "built-in"
"""`docker images` shows it, so that nobody takes an image for the original."""
CREATED = "2025-05-30T12:00:00Z"
PATH = "PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin"


@dataclass(frozen=True, slots=True)
class Image:
    """Describes one image. ``description`` says what its default command does here."""

    name: str
    command: tuple[str, ...]
    description: str
    entrypoint: tuple[str, ...] = ()
    environment: tuple[str, ...] = (PATH,)
    exposed_ports: tuple[str, ...] = ()
    working_directory: str = ""
    volumes: tuple[str, ...] = ()
    """Paths that are volumes in each container (VOLUME in a Dockerfile)."""
    stop_signal: str = ""
    size: int = 2_000_000
    """Bytes, about: copies of this machine's programs make most of it."""
    is_simulated: bool = True
    """Whether simulated programs can stand for it."""
    stored: ImageFiles | None = None
    """Its files, if it is not built in."""

    @property
    def files(self) -> ImageFiles:
        """What a runtime needs to find its files."""
        return self.stored or ImageFiles(self.name)

    @property
    def id(self) -> str:
        """The image's id, the same in every run."""
        return _record(self).id

    @property
    def warning(self) -> str:
        """Tells who makes a container that the image is not the original of its name; "" if there is none."""
        if self.name == "host" or self.stored:
            return ""
        return f"{self.name} is Shoal's own small image, not the original: {self.description}"

    @property
    def os_release(self) -> str:
        """The file /etc/os-release: it names no distribution, because no image holds a whole one."""
        return f'NAME=Shoal\nID=shoal\nPRETTY_NAME="Shoal\'s own small image {self.name}"\n'


_SHELL = "a shell and small tools"

IMAGES: tuple[Image, ...] = (
    Image("host", ("/bin/sh",), "the programs of this machine, read-only", size=0, is_simulated=False),
    Image(
        "python",
        ("python3",),
        "the Python that --python names, with its packages",
        environment=("PYTHONUNBUFFERED=1",),  # so that `docker logs` shows at once what a program prints
        is_simulated=False,
    ),
    Image("alpine", ("/bin/sh",), _SHELL, size=2_100_000),
    Image("busybox", ("sh",), _SHELL, size=2_100_000),
    Image("debian", ("bash",), _SHELL, size=1_900_000),
    Image("ubuntu", ("/bin/bash",), _SHELL, size=1_900_000),
    Image(
        "nginx",
        ("nginx", "-g", "daemon off;"),
        "a web server on port 80, whose first page tells who asked whom for what",
        entrypoint=("/docker-entrypoint.sh",),
        exposed_ports=("80/tcp",),
        stop_signal="SIGQUIT",
        size=24_000_000,
    ),
    Image(
        "traefik/whoami",
        (),
        "a web server on port 80 that tells who it is",
        entrypoint=("/whoami",),
        exposed_ports=("80/tcp",),
        size=1_900_000,
    ),
    Image(
        "redis",
        ("redis-server",),
        "the redis-server of Debian, on port 6379",
        entrypoint=("docker-entrypoint.sh",),
        exposed_ports=("6379/tcp",),
        working_directory="/data",
        volumes=("/data",),
        size=14_000_000,
        is_simulated=False,
    ),
    Image("hello-world", ("/hello",), "a greeting", size=2_100_000),
    Image(
        "networkstatic/iperf3",
        (),
        "iperf3, which measures what a network carries: -s serves, -c HOST asks",
        entrypoint=("iperf3",),
        exposed_ports=("5201/tcp",),
        size=9_700_000,
        is_simulated=False,
    ),
    Image(
        "nicolaka/netshoot",
        ("bash",),
        "a shell and tools for networks",
        environment=(f"{PATH}:/tools/bin",),
        size=8_000_000,
    ),
)


def find(reference: str) -> Image | None:
    """Find the image that "nginx", "nginx:1.27" or "docker.io/library/nginx@sha256:..." names."""
    name = reference.removeprefix("docker.io/").removeprefix("library/").partition("@")[0]
    head, _, last = name.rpartition("/")
    last = last.partition(":")[0]
    name = f"{head}/{last}" if head else last
    return next((image for image in IMAGES if image.name == name), None)


def has_no_original(name: Reference) -> bool:
    """Whether a name can mean only a built-in image, so that no registry is asked."""
    return name.tag == TAG or name.repository == "host" or name.digest in records()


def image_with(files: ImageFiles, name: str) -> Image:
    """What a runtime must know of the image with these files."""
    built_in = None if files.layers else find(files.base)
    return built_in or Image(name, (), "", is_simulated=False, stored=files)


def image_of(container: ContainerRecord) -> Image:
    """The image of a container. The records of older releases have only its name."""
    return image_with(container.files or ImageFiles(container.spec.image), container.spec.image)


@functools.cache
def records() -> Mapping[str, ImageRecord]:
    """All images as a host lists them, by id."""
    return {image.id: _record(image) for image in IMAGES}


@functools.cache
def _record(image: Image) -> ImageRecord:
    config = ImageConfig(
        command=image.command,
        entrypoint=image.entrypoint,
        environment=image.environment,
        exposed_ports={port: {} for port in image.exposed_ports},
        volumes={path: {} for path in image.volumes},
        working_directory=image.working_directory,
        stop_signal=image.stop_signal,
    )
    step = HistoryEntry(created=datetime.fromisoformat(CREATED), created_by="Shoal", comment=image.warning)
    description = Description(
        architecture="amd64",
        os="linux",
        created=step.created,
        comment=step.comment,
        config=config,
        rootfs=RootFileSystem(),
        history=(step,),
        base=image.name,
    )
    record = new_image(description)
    return replace(record, tags=(f"{image.name}:{TAG}",), digests=(f"{image.name}@{record.id}",))


def all_layers(image: ImageRecord) -> tuple[Layer, ...]:
    """The layers of any image; a built-in one at the bottom counts as a layer."""
    base = find(image.files.base)
    return (Layer(base.id, base.size), *image.layers) if base else image.layers


def size_of(image: ImageRecord) -> int:
    """The bytes of all files of any image."""
    return sum(layer.size for layer in all_layers(image))


def names() -> list[str]:
    """The names of all images."""
    return [image.name for image in IMAGES]


def missing(reference: str, reason: str) -> str:
    """Tell a user why an image cannot be pulled, and what is there."""
    return (
        f"No such image: {reference}, and {reason}. These images need no registry: {', '.join(names())}. "
        "Others come from another machine: docker save there, and docker load in a live cluster"
    )
