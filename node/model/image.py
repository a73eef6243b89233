"""Describes images (opencontainers/image-spec, config.md).

Each row below shows a part of an image's record and what it holds:

ImageRecord       what a host stores: tags and digests, and
  |-- document    the image's JSON, byte for byte as received; its digest is the image's id
  |     |-- config    defaults for containers: command, environment, ports ...
  |     '-- history   the steps that made it
  '-- layers      the files, each layer named by the digest of its tar archive
"""

import contextlib
import functools
import hashlib
import re
from datetime import datetime
from typing import Annotated, Any

import msgspec
from msgspec import Meta
from msgspec.structs import replace

from shoal.system.decoding import prepared

from ..errors import InvalidParameter
from . import go_json
from .reference import DIGEST

DOCUMENT_BYTES_MAX = 256 * 1024
LAYERS_MAX = 127
OWNER_MAX = 65_535
"""The highest uid and gid that the user namespace of containers maps."""
HIGH_IDS = f"containers have no uid or gid above {OWNER_MAX}, so files get 65534 (nobody) in its place"

Digest = Annotated[str, Meta(pattern=rf"^{DIGEST}\Z")]
_ALSO_CALLED = {
    "x86_64": "amd64", "x86-64": "amd64", "aarch64": "arm64", "i386": "386",
    "armhf": "arm/v7", "armel": "arm/v6",
}  # fmt: skip
_USUAL_VARIANTS = {"amd64": "v1", "arm64": "v8", "arm": "v7"}


class Platform(msgspec.Struct, frozen=True, omit_defaults=True):
    """An OCI platform: operating system, CPU architecture and variant."""

    os: str = ""
    architecture: str = ""
    variant: str = ""

    def __str__(self) -> str:
        return "/".join(filter(None, (self.os, self.architecture, self.variant)))

    def runs_on_platform(self, wanted: str) -> bool:
        """Return whether an image for this platform runs on ``wanted``, such as "linux/arm/v7" or "arm64".

        ``wanted`` may also be just "linux". An image for an older CPU variant (v6) runs on a newer one (v7).
        CPU variants are compared only if both platforms name one.
        """
        own, other = _parse_platform(str(self)), _parse_platform(wanted)
        if self.os != "linux" or other.architecture not in ("", own.architecture):
            return False
        return not (own.variant and other.variant) or _variant_number(own) <= _variant_number(other)

    def variant_sort_key(self, wanted: str) -> tuple[bool, float]:
        """Return a sort key for how well this platform's CPU variant, such as "v7", matches ``wanted``.

        An exact match sorts first, then older variants, then newer variants.
        """
        steps = _variant_number(_parse_platform(str(self))) - _variant_number(_parse_platform(wanted))
        return steps > 0, abs(steps)


def go_architecture(machine: str) -> str:
    """Return the name that Go and registries have for a machine of uname(2): "arm64" for "aarch64"."""
    return _parse_platform(machine).architecture


def _parse_platform(text: str) -> Platform:
    """Parse an image platform such as "linux/arm/v7", normalizing its names as containerd/platforms does.

    Only Linux is recognized as an operating system: in "windows/amd64", "windows" is read as the
    architecture.
    """
    parts = (_ALSO_CALLED.get(part, part) for part in text.lower().split("/") if part != "linux")
    architecture, _, variant = "/".join(parts).partition("/")
    return Platform("linux", architecture, variant)


def _variant_number(platform: Platform) -> float:
    """Return a platform's CPU variant as a number, such as 8.2 for "v8.2"; 0 if there is no variant."""
    found = re.search(
        r"[0-9]+(\.[0-9]+)?", platform.variant or _USUAL_VARIANTS.get(platform.architecture, "")
    )
    return float(found[0]) if found else 0.0


class Healthcheck(msgspec.Struct, frozen=True, omit_defaults=True, rename="pascal"):
    """An image's HEALTHCHECK settings. Times are nanoseconds; 0 means the default."""

    test: tuple[str, ...] = ()
    interval: int = 0
    timeout: int = 0
    start_period: int = 0
    start_interval: int = 0
    retries: int = 0


class ImageConfig(msgspec.Struct, frozen=True, kw_only=True, omit_defaults=True, rename="pascal"):
    """An image's defaults for its containers, which the user's options override."""

    user: str = ""
    exposed_ports: dict[str, dict[str, Any]] = {}
    environment: tuple[str, ...] = msgspec.field(name="Env", default=())
    entrypoint: tuple[str, ...] = ()
    command: tuple[str, ...] = msgspec.field(name="Cmd", default=())
    healthcheck: Healthcheck | None = None
    volumes: dict[str, dict[str, Any]] = {}
    working_directory: str = msgspec.field(name="WorkingDir", default="")
    labels: dict[str, str] = {}
    stop_signal: str = ""
    shell: tuple[str, ...] = ()
    on_build: tuple[str, ...] = ()


class HistoryEntry(msgspec.Struct, frozen=True, kw_only=True, omit_defaults=True):
    """One build step in an image's history, as `docker history` lists it."""

    created: datetime | None = None
    created_by: str = ""
    comment: str = ""
    empty_layer: bool = False


class RootFsLayerDigests(msgspec.Struct, frozen=True):
    """The digests of an image's layers, the lowest first."""

    type: str = "layers"
    diff_ids: Annotated[tuple[Digest, ...], Meta(max_length=LAYERS_MAX)] = ()


class Description(msgspec.Struct, frozen=True, kw_only=True, omit_defaults=True):
    """The parsed form of an image's JSON document (the OCI image configuration)."""

    architecture: str = ""
    os: str = ""
    variant: str = ""
    created: datetime | None = None
    author: str = ""
    comment: str = ""
    config: ImageConfig = ImageConfig()
    rootfs: RootFsLayerDigests
    history: tuple[HistoryEntry, ...] = ()
    base: str = msgspec.field(name="shoal.base", default="")
    """The built-in image below the layers, if there is one."""

    @property
    def platform(self) -> Platform:
        """The platform that the image is built for."""
        return Platform(self.os, self.architecture, self.variant)


class Layer(msgspec.Struct, frozen=True, omit_defaults=True):
    """An image layer: the files that one build step added, changed or deleted."""

    id: Digest
    size: int
    """The total size of its files in bytes."""
    has_high_ids: bool = False
    """Whether its archive names a uid or gid above OWNER_MAX."""


class ImageBaseAndLayers(msgspec.Struct, frozen=True, omit_defaults=True):
    """Identifies the parts of an image's root filesystem.

    ``base`` names the built-in image at the bottom, if any. ``layers`` has the ids of the layers, lowest
    first.
    """

    base: str = ""
    layers: tuple[str, ...] = ()


class ImageRecord(msgspec.Struct, frozen=True, kw_only=True, omit_defaults=True):
    """The stored record of an image on a host: its JSON configuration, layers, tags and digests."""

    id: Digest
    document: bytes
    layers: tuple[Layer, ...] = ()
    tags: tuple[str, ...] = ()
    """The image's tags, such as "nginx:1.27"."""
    digests: tuple[str, ...] = ()
    """The references with the image's digest in a registry, such as "nginx@sha256:..."."""
    parent: str = ""
    """For an image made by `docker commit`, the id of the container's image."""

    @property
    def parsed_oci_config(self) -> Description:
        """The image's OCI configuration, parsed from its JSON document."""
        try:
            return parse_image_document(self.document)
        except InvalidParameter:
            # Shoal 0.6 ignored a key in another letter case, so it stored images in which that is invalid.
            with contextlib.suppress(msgspec.MsgspecError, UnicodeError, RecursionError):
                return msgspec.convert(
                    without_nulls(msgspec.json.decode(self.document)), prepared(Description)
                )
            raise

    @property
    def container_defaults(self) -> ImageConfig:
        """The defaults for containers of this image."""
        return self.parsed_oci_config.config

    @property
    def root_filesystem_sources(self) -> ImageBaseAndLayers:
        """The parts of the image's root filesystem: its built-in base image, if any, and its layer ids."""
        return ImageBaseAndLayers(self.parsed_oci_config.base, tuple(layer.id for layer in self.layers))

    @property
    def tags_and_digests(self) -> tuple[str, ...]:
        """All references to the image: its tags, then its digests."""
        return (*self.tags, *self.digests)

    @property
    def created_s(self) -> float:
        """The creation time in seconds since 1970."""
        return to_epoch_seconds(self.parsed_oci_config.created)


def unmapped_file_owner_warning(image: ImageRecord) -> str:
    """Return a warning if an image has files whose uid or gid is too high to be preserved; otherwise ""."""
    return f"Warning: {HIGH_IDS}" if any(layer.has_high_ids for layer in image.layers) else ""


def to_epoch_seconds(created: datetime | None) -> float:
    """Return an image's timestamp as seconds since 1970; 0 if it is missing, naive or out of range."""
    return created.timestamp() if created and created.tzinfo and 1970 <= created.year < 9999 else 0.0


def digest_of(data: bytes) -> str:
    """Return the SHA-256 digest of ``data``: "sha256:" and 64 hexadecimal digits."""
    return f"sha256:{hashlib.sha256(data).hexdigest()}"


def short_digest(digest: str) -> str:
    """Return the first twelve hexadecimal digits of a digest."""
    return digest.removeprefix("sha256:")[:12]


@functools.lru_cache(1024)
def parse_image_document(document: bytes) -> Description:
    """Parse the JSON document of an image. Raises InvalidParameter."""
    if len(document) > DOCUMENT_BYTES_MAX:
        raise InvalidParameter(f"the configuration of the image has more than {DOCUMENT_BYTES_MAX} bytes")
    try:
        return go_json.convert(without_nulls(msgspec.json.decode(document)), Description)
    except (msgspec.MsgspecError, UnicodeError, RecursionError) as error:
        raise InvalidParameter(f"the configuration of the image cannot be read: {error}") from None


def without_nulls(value: Any) -> Any:
    """Recursively remove null-valued keys from decoded JSON: Go serializes a nil slice as null."""
    if isinstance(value, dict):
        return {key: without_nulls(item) for key, item in value.items() if item is not None}
    return [without_nulls(item) for item in value] if isinstance(value, list) else value


def new_image(description: Description, layers: tuple[Layer, ...] = ()) -> ImageRecord:
    """Create an image record from an OCI image configuration and layers.

    Raises InvalidParameter if the image exceeds a limit, such as the maximum number of layers.
    """
    if len(layers) > LAYERS_MAX:
        raise InvalidParameter(f"max depth exceeded: an image has at most {LAYERS_MAX} layers")
    rootfs = RootFsLayerDigests(diff_ids=tuple(layer.id for layer in layers))
    document = msgspec.json.encode(replace(description, rootfs=rootfs))
    parse_image_document(document)
    return ImageRecord(id=digest_of(document), document=document, layers=layers)


def empty_image(architecture: str) -> ImageRecord:
    """Return the empty image that `FROM scratch` starts from."""
    return new_image(Description(architecture=architecture, os="linux", rootfs=RootFsLayerDigests()))


def derive_image(parent: ImageRecord, step: HistoryEntry, layer: Layer | None, **changes: Any) -> ImageRecord:
    """Return a new image that extends ``parent`` by one build step and, optionally, a layer.

    ``changes`` replace fields of the image's OCI configuration. Raises InvalidParameter.
    """
    history = (*parent.parsed_oci_config.history, replace(step, empty_layer=layer is None))
    description = replace(
        parent.parsed_oci_config, created=step.created, comment=step.comment, history=history, **changes
    )
    return new_image(description, (*parent.layers, layer) if layer else parent.layers)
