"""Parses image references: [REGISTRY/]PATH[:TAG][@DIGEST] (distribution/reference: normalize.go)."""

import re
from dataclasses import dataclass

from ..errors import InvalidParameter

DOCKER_HUB = "docker.io"
NAME_CHARACTERS_MAX = 255
DIGEST = r"sha256:[0-9a-f]{64}"

_PART = r"[a-z0-9]+(?:(?:[._]|__|-+)[a-z0-9]+)*"
_REST = re.compile(rf"({_PART}(?:/{_PART})*)(?::(\w[\w.-]{{0,127}}))?(?:@({DIGEST}))?", re.ASCII)
_REGISTRY = re.compile(r"[a-zA-Z0-9][a-zA-Z0-9.-]*(?::[0-9]{1,5})?")


@dataclass(frozen=True, slots=True)
class ImageReference:
    """A parsed image reference.

    >>> str(parse_image_reference("docker.io/library/nginx"))
    'nginx:latest'
    """

    registry: str
    """ "host" or "host:port"."""
    path: str
    tag: str = ""
    digest: str = ""

    @property
    def repository_name(self) -> str:
        """The name as users write it, without tag and digest."""
        if self.registry != DOCKER_HUB:
            return f"{self.registry}/{self.path}"
        return self.path.removeprefix("library/") if self.path.count("/") == 1 else self.path

    @property
    def digest_or_tag(self) -> str:
        """The digest or tag to request from the registry. A digest takes precedence."""
        return self.digest or self.tag or "latest"

    @property
    def is_local(self) -> bool:
        """Whether the registry is at a loopback address."""
        return is_loopback(self.registry.partition(":")[0])

    def __str__(self) -> str:
        return f"{self.repository_name}{'@' if self.digest else ':'}{self.digest_or_tag}"


def is_loopback(host: str) -> bool:
    """Return whether ``host`` is "localhost" or an IPv4 loopback address."""
    return host.lower() == "localhost" or (host.startswith("127.") and host.replace(".", "").isdecimal())


def parse_image_reference(text: str, version: str = "") -> ImageReference:
    """Parse an image reference. ``version`` overrides its tag or digest. Raises InvalidParameter."""
    if version:
        return parse_image_reference(
            f"{parse_image_reference(text).repository_name}{'@' if ':' in version else ':'}{version}"
        )
    registry, slash, rest = text.partition("/")
    if not slash or not ("." in registry or ":" in registry or registry == "localhost"):
        registry, rest = DOCKER_HUB, text
    if registry == "index.docker.io":
        registry = DOCKER_HUB
    if registry == DOCKER_HUB and "/" not in rest:
        rest = f"library/{rest}"
    found = _REST.fullmatch(rest)
    if found is None and (lower := _REST.fullmatch(rest.lower())):
        raise InvalidParameter(
            f"invalid reference format: repository name ({rest[: lower.end(1)]}) must be lowercase"
        )
    if found is None or not _REGISTRY.fullmatch(registry) or len(registry + found[1]) > NAME_CHARACTERS_MAX:
        raise InvalidParameter("invalid reference format")
    return ImageReference(registry, found[1], found[2] or "", found[3] or "")
