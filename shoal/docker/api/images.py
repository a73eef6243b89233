"""The calls for images, and what they return."""

import json
from urllib.parse import quote

from msgspec import field

from shoal.docker.api.call import Call, Document, json_as, nothing
from shoal.docker.api.errors import EngineApiError


class ImageConfig(Document, frozen=True):
    """The defaults of an image for its containers."""

    user: str = ""
    env: tuple[str, ...] | None = None
    entrypoint: tuple[str, ...] | None = None
    cmd: tuple[str, ...] | None = None


class RootFs(Document, frozen=True):
    """The ids of an image's layers."""

    layers: tuple[str, ...] = ()


class ListedImage(Document, frozen=True):
    """An image, as `docker images` shows it. Only one from a registry has digests."""

    id: str = ""
    repo_digests: tuple[str, ...] | None = None


class Image(ListedImage, frozen=True):
    """An image, as `docker image inspect` shows it."""

    config: ImageConfig = field(default_factory=ImageConfig)
    root_fs: RootFs = field(name="RootFS", default_factory=RootFs)


def ls() -> Call[list[ListedImage]]:
    """List the images."""
    return Call("GET", "/images/json", json_as(list[ListedImage]))


def inspect(name: str) -> Call[Image]:
    """Show an image. Its id serves as a name, too."""
    return Call("GET", f"/images/{quote(name)}/json", json_as(Image))


def pull(name: str, platform: str = "") -> Call[list[str]]:
    """Pull an image. The result has the lines of its progress."""
    return Call("POST", "/images/create", _read_progress).with_query(fromImage=name, platform=platform)


def load() -> Call[list[str]]:
    """Load the images of an archive, which the transport sends as the body."""
    return Call("POST", "/images/load?quiet=1", _read_progress)


def save(name: str) -> Call[bytes]:
    """Export an image as an archive, as `docker save` does."""
    return Call("GET", f"/images/{quote(name)}/get", bytes)


def tag(name: str, repository: str, new_tag: str) -> Call[None]:
    """Give an image a further name."""
    return Call("POST", f"/images/{quote(name)}/tag", nothing).with_query(repo=repository, tag=new_tag)


def remove(name: str) -> Call[None]:
    """Remove a name of an image, and the image with its last name."""
    return Call("DELETE", f"/images/{quote(name)}", nothing)


def _read_progress(body: bytes) -> list[str]:
    """Return the lines of a progress stream. Raises EngineApiError: it can fail after its status is sent."""
    messages = [json.loads(line) for line in body.splitlines()]
    for message in messages:
        if "error" in message:
            raise EngineApiError(message["error"])
    return [message.get("status", "") for message in messages]
