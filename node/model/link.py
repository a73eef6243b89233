"""Handles legacy links (`--link`), which give a container an alias for another (moby: daemon/links.go)."""

from collections.abc import Iterable

import msgspec

from .container import ContainerRecord


def parse_link(text: str) -> tuple[str, str]:
    """Return the linked container and the alias. Raises ValueError.

    Accepts "db:store", "db:/store", "db", and "/db:/web/store", as inspect shows it.
    """
    target, colon, alias = text.partition(":")
    if not target or ":" in alias:
        raise ValueError(f"bad format for links: {text}")
    if colon and target.startswith("/"):
        return target[1:], alias.rpartition("/")[2]
    return target, alias.lstrip("/") if colon else target


def with_link_target_renamed(container: ContainerRecord, target: str, name: str) -> ContainerRecord:
    """Return the container's record after the linked container ``target`` was renamed to ``name``."""
    links = [
        msgspec.structs.replace(link, name=name if link.target == target else link.name)
        for link in container.links
    ]
    return msgspec.structs.replace(container, links=tuple(links))


def link_names_by_target(containers: Iterable[ContainerRecord]) -> dict[str, list[str]]:
    """Map the id of each linked container to its link names, such as "web/store"."""
    names: dict[str, list[str]] = {}
    for container in containers:
        for link in container.links:
            names.setdefault(link.target, []).append(f"{container.name}/{link.alias}")
    return names
