"""Refuses the build of a Compose service that has `dockerfile_inline`.

Without BuildKit, Compose drops that key, and asks for a build of the file Dockerfile. The request does not
show that. So the host asks Compose itself (edge/http/compose_builds.py), and looks into the build context.
"""

import re
from collections.abc import Iterator, Mapping, Sequence

lazy import yaml

from ..errors import InvalidParameter
from ..images.content import BuildFileManager, Folder

COMPOSE_LABEL = "com.docker.compose.image.builder"
COMPOSE_FILES = tuple(
    f"{name}{part}.{suffix}"
    for name in ("compose", "docker-compose")
    for part in ("", ".override")
    for suffix in ("yaml", "yml")
)
KEY = "dockerfile_inline"


def refuse_inline_dockerfile(
    files: BuildFileManager, context: Folder, tags: Sequence[str], labels: Mapping[str, str]
) -> None:
    """Raise InvalidParameter if Compose asks for the image of a service whose Dockerfile it has dropped."""
    if COMPOSE_LABEL not in labels:
        return
    for name in COMPOSE_FILES:
        refuse_inline_service(files.read(context, name) or b"", tags)


def refuse_inline_service(project: bytes, tags: Sequence[str]) -> None:
    """Raise InvalidParameter if a tag names the image of a service that has the key in a Compose file."""
    for service, image in _services_with_inline_dockerfile(project):
        pattern = re.escape(image) if image else rf".+[-_]{re.escape(service)}"
        if any(re.fullmatch(rf"{pattern}(:latest)?", tag) for tag in tags):
            raise InvalidParameter(f"{service} has {KEY}, which needs BuildKit: put it into a file")


def _services_with_inline_dockerfile(content: bytes) -> Iterator[tuple[str, str]]:
    """Yield the name and the image, or "", of each service of a Compose file that has the key."""
    if KEY.encode() not in content:
        return
    try:
        project = yaml.load(content, yaml.BaseLoader)  # noqa: S506 - makes only texts, lists and dicts
    except yaml.YAMLError, RecursionError:
        return  # Compose has not read this file either
    services = project.get("services") if isinstance(project, dict) else None
    if not isinstance(services, dict):
        return
    for name, service in services.items():
        match service:
            case {"build": {"dockerfile_inline": _}, "image": str(image)}:
                yield name, image
            case {"build": {"dockerfile_inline": _}}:
                yield name, ""
