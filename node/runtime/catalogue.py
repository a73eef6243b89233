"""The catalogue of built-in images, such as alpine and nginx, which need no registry.

They are small stand-ins for the Docker Hub images of the same names. Each has a default command, and provides
real programs, or stub programs where real ones cannot run.
"""

import functools
from collections.abc import Mapping
from dataclasses import dataclass
from datetime import datetime

from msgspec.structs import replace

from ..model.container import ContainerRecord
from ..model.image import (
    Description,
    HistoryEntry,
    ImageBaseAndLayers,
    ImageConfig,
    ImageRecord,
    Layer,
    RootFsLayerDigests,
    new_image,
)
from ..model.reference import ImageReference

TAG = "built-in"
"""The tag that `docker images` shows, so that nobody mistakes a built-in image for the original."""
CREATED = "2025-05-30T12:00:00Z"
PATH = "PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin"


@dataclass(frozen=True, slots=True)
class Image:
    """The properties of an image that a container runtime needs, such as its default command and its files.

    For a built-in image, ``description`` tells the user what the default command does.
    """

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
    """The approximate size in bytes; most of it is copies of the machine's programs."""
    is_simulated: bool = True
    """Whether the simulated runtime can run it."""
    stored: ImageBaseAndLayers | None = None
    """Its files, if it is not built in."""

    @property
    def root_filesystem_sources(self) -> ImageBaseAndLayers:
        """The sources of the image's root filesystem: its built-in base image and the ids of its layers."""
        return self.stored or ImageBaseAndLayers(self.name)

    @property
    def id(self) -> str:
        """The image's id, the same in every run."""
        return _image_record(self).id

    @property
    def imitation_warning(self) -> str:
        """A warning that this image is Shoal's imitation of the Docker Hub image with the same name.

        The warning is empty if the image is not an imitation.
        """
        if self.name == "host" or self.stored:
            return ""
        return f"{self.name} is Shoal's own small image, not the original: {self.description}"

    @property
    def os_release(self) -> str:
        """The image's /etc/os-release. It names Shoal, as no built-in image is a whole Linux distribution."""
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


def find_built_in_image(reference: str) -> Image | None:
    """Return the built-in image for a reference such as "nginx:1.27"; None if there is none.

    The tag, the digest and the prefix "docker.io/library/" are ignored.
    """
    name = reference.removeprefix("docker.io/").removeprefix("library/").partition("@")[0]
    head, _, last = name.rpartition("/")
    last = last.partition(":")[0]
    name = f"{head}/{last}" if head else last
    return next((image for image in IMAGES if image.name == name), None)


def can_only_name_built_in_image(name: ImageReference) -> bool:
    """Return whether an image reference explicitly names one of Shoal's built-in images.

    An example is a reference with a built-in image's digest. Such references are never sent to a registry.
    """
    return name.tag == TAG or name.repository_name == "host" or name.digest in built_in_image_records()


def is_stand_in(name: ImageReference, image: Image) -> bool:
    """Return whether the user gets an imitation, ``image``, under a name that does not ask for one.

    The tag `built-in` asks for it, and so does `python` without a version, which means the user's own Python.
    """
    is_own_python = image.name == "python" and name.digest_or_tag in ("latest", image.id)
    return bool(image.imitation_warning) and name.tag != TAG and not is_own_python


def pull_command(name: ImageReference, image: Image) -> str:
    """Return the command that gets the original of the built-in ``image``, which the user calls ``name``."""
    if name.repository_name != image.name:
        return f"docker pull {image.name}"
    tag = "" if name.tag in ("", "latest") else f":{name.tag}"
    digest = "" if name.digest in ("", image.id) else f"@{name.digest}"
    return f"docker pull {image.name}{tag}{digest}"


def stand_in_warning(name: ImageReference, image: Image) -> str:
    """Return a host's warning that ``image`` stands in for ``name``, with the remedy; "" if it does not."""
    if not is_stand_in(name, image):
        return ""
    return f'{image.imitation_warning}. On a live host, "{pull_command(name, image)}" gets the original'


def image_from_base_and_layers(files: ImageBaseAndLayers, name: str) -> Image:
    """Return the Image whose root filesystem consists of the base image and layers in ``files``.

    If ``files`` is just a built-in image without extra layers, return that image. Otherwise create an Image
    with the given name.
    """
    built_in = None if files.layers else find_built_in_image(files.base)
    return built_in or Image(name, (), "", is_simulated=False, stored=files)


def image_of_container(container: ContainerRecord) -> Image:
    """Return the image that a container was created from.

    Container records from older Shoal releases do not list the image's layers, so their image is looked up by
    name.
    """
    return image_from_base_and_layers(
        container.files or ImageBaseAndLayers(container.spec.image), container.spec.image
    )


@functools.cache
def built_in_image_records() -> Mapping[str, ImageRecord]:
    """Return the records of all built-in images, by id."""
    return {image.id: _image_record(image) for image in IMAGES}


@functools.cache
def _image_record(image: Image) -> ImageRecord:
    config = ImageConfig(
        command=image.command,
        entrypoint=image.entrypoint,
        environment=image.environment,
        exposed_ports={port: {} for port in image.exposed_ports},
        volumes={path: {} for path in image.volumes},
        working_directory=image.working_directory,
        stop_signal=image.stop_signal,
    )
    step = HistoryEntry(
        created=datetime.fromisoformat(CREATED), created_by="Shoal", comment=image.imitation_warning
    )
    description = Description(
        architecture="amd64",  # part of the id, which stored containers refer to; hosts report their own
        os="linux",
        created=step.created,
        comment=step.comment,
        config=config,
        rootfs=RootFsLayerDigests(),
        history=(step,),
        base=image.name,
    )
    record = new_image(description)
    return replace(record, tags=(f"{image.name}:{TAG}",), digests=(f"{image.name}@{record.id}",))


def all_layers(image: ImageRecord) -> tuple[Layer, ...]:
    """Return an image's layers, counting a built-in base image as the lowest one."""
    base = find_built_in_image(image.root_filesystem_sources.base)
    return (Layer(base.id, base.size), *image.layers) if base else image.layers


def image_size_bytes(image: ImageRecord) -> int:
    """Return the total size of an image's layers in bytes, including a built-in base."""
    return sum(layer.size for layer in all_layers(image))


def built_in_image_names() -> list[str]:
    """Return the names of the built-in images."""
    return [image.name for image in IMAGES]


def describe_missing_image(reference: str, reason: str) -> str:
    """Return the error message for an image that cannot be pulled. It lists the built-in images."""
    return (
        f"No such image: {reference}, and {reason}. "
        f"These images need no registry: {', '.join(built_in_image_names())}. "
        "Others come from another machine: docker save there, and docker load in a live cluster"
    )
