"""Selects the containers that `docker ps` shows (moby: daemon/list.go)."""

import re
from collections.abc import Callable, Iterator, Sequence
from dataclasses import dataclass
from itertools import islice
from typing import get_args

from ..errors import Failed, InvalidParameter, NotFound
from ..model import times
from ..model.container import ContainerRecord, Status
from . import filters as by
from .docker_json.containers import ContainerDetails, ports_for_docker_ps
from .filters import Filters

CONTAINER_FILTERS = (
    "ancestor",
    "before",
    "exited",
    "expose",
    "health",
    "id",
    "is-task",
    "isolation",
    "label",
    "name",
    "network",
    "publish",
    "since",
    "status",
    "volume",
)
STATES: tuple[str, ...] = get_args(Status)
HEALTHS = ("none", "starting", "healthy", "unhealthy")

_PORTS = re.compile(r"(\d{1,5})(?:-(\d{1,5}))?(?:/(tcp|udp|sctp))?")


@dataclass(frozen=True, slots=True)
class ListOptions:
    """Holds the parameters of GET /containers/json."""

    filters: Filters
    all: bool = False
    limit: int = 0
    """How many of the newest to show, running or not; 0 or less: no limit."""


ImageId = Callable[[str], str]
"""Returns the id of the image that a reference names; empty if there is none."""


def matching_containers(
    found: Sequence[ContainerDetails], listing: ListOptions, image_id: ImageId
) -> list[ContainerDetails]:
    """Return the containers that match the filters and options of `docker ps`.

    ``found`` must list all containers of the node, the newest first. Raises NodeError for an invalid filter.
    """
    parsed = _ParsedFilters.from_filters(listing.filters, image_id)
    chosen = (
        shown
        for shown in _apply_before_and_since_filters(found, listing.filters)
        if _matches_filters(shown, listing, parsed)
    )
    return list(islice(chosen, listing.limit if listing.limit > 0 else None))


def _apply_before_and_since_filters(
    found: Sequence[ContainerDetails], filters: Filters
) -> Iterator[ContainerDetails]:
    """Apply the `docker ps` filters `before=A` and `since=B`: yield containers older than A, newer than B."""
    everything = [shown.container for shown in found]
    before = [_find_container(everything, term).id for term in filters.get("before", ())][-1:]
    since = [_find_container(everything, term).id for term in filters.get("since", ())][-1:]
    waiting = bool(before)
    for shown in found:
        if waiting:
            waiting = shown.container.id not in before
        elif shown.container.id in since:
            return
        else:
            yield shown


def _find_container(found: Sequence[ContainerRecord], term: str) -> ContainerRecord:
    """Look up the container named in a `before` or `since` filter of `docker ps`. Raises NotFound."""
    for container in found:
        if container.id == term or container.name == term.removeprefix("/"):
            return container
    begun = [container for container in found if term and container.id.startswith(term)]
    if len(begun) != 1:
        raise NotFound(f"No such container: {term}")
    return begun[0]


@dataclass(frozen=True, slots=True)
class _ParsedFilters:
    """The parsed values of the `docker ps` filters for exit codes, images, ports and tasks."""

    exit_codes: tuple[int, ...]
    images: tuple[str, ...] | None
    published: tuple[str, ...]
    exposed: tuple[str, ...]
    is_task: bool | None

    @classmethod
    def from_filters(cls, filters: Filters, image_id: ImageId) -> _ParsedFilters:
        for name, what, known in (("status", "state", STATES), ("health", "health", HEALTHS)):
            for value in filters.get(name, ()):
                if value not in known:
                    raise InvalidParameter(
                        f"invalid filter '{name}={value}': invalid value for {what} ({value}): "
                        f"must be one of {', '.join(known)}"
                    )
        ancestors = filters.get("ancestor")
        return cls(
            exit_codes=tuple(_parse_exit_code(value) for value in filters.get("exited", ())),
            images=None if ancestors is None else tuple(image_id(value) for value in ancestors),
            published=tuple(
                port for value in filters.get("publish", ()) for port in _expand_port_range(value, "publish")
            ),
            exposed=tuple(
                port for value in filters.get("expose", ()) for port in _expand_port_range(value, "expose")
            ),
            is_task=by.parse_boolean_filter(filters, "is-task"),
        )


def _parse_exit_code(value: str) -> int:
    try:
        return int(value)
    except ValueError:
        raise InvalidParameter(
            f"invalid filter 'exited={value}': strconv.Atoi: parsing \"{value}\": invalid syntax"
        ) from None


def _expand_port_range(value: str, name: str) -> Iterator[str]:
    """Expand a port filter such as "8000-8010/tcp" into individual ports such as "8000/tcp".

    The protocol defaults to TCP. Raises Failed if the value is malformed.
    """
    match = _PORTS.fullmatch(value)
    if match is None:
        raise Failed(f"error while looking up for {name} {value}: it is not PORT[-PORT][/PROTOCOL]")
    first, last = int(match[1]), int(match[2] or match[1])
    for number in range(first, min(last, 65_535) + 1):
        yield f"{number}/{match[3] or 'tcp'}"


def _matches_filters(shown: ContainerDetails, listing: ListOptions, parsed: _ParsedFilters) -> bool:
    container, filters = shown.container, listing.filters
    state = container.state
    if not (shown.is_running or listing.all or listing.limit > 0 or "status" in filters):
        return False
    has_exited = not shown.is_running and state.started != times.NEVER
    return (
        by.matches_pattern(filters, "name", container.name, f"/{container.name}")
        and by.matches_prefix(filters, "id", container.id)
        and parsed.is_task in (None, bool(container.spec.task))
        and by.matches_labels(filters, container.spec.labels)
        and by.matches_exactly(filters, "isolation", "default", "")
        and (not parsed.exit_codes or (has_exited and state.exit_code in parsed.exit_codes))
        and by.matches_exactly(filters, "status", state.status)
        and by.matches_exactly(filters, "health", shown.health.status if shown.health else "none")
        and _matches_volume_filter(container, filters)
        and (parsed.images is None or container.image_id in parsed.images)
        and _matches_network_filter(shown, filters)
        and _matches_port_filters(shown, parsed)
    )


def _matches_volume_filter(container: ContainerRecord, filters: Filters) -> bool:
    """Return whether a container passes the `volume` filter of `docker ps`.

    The filter may give a volume's name, a bind mount's source path, or a mount's destination.
    """
    paths = {mount.name or mount.source for mount in container.mounts}
    paths |= {mount.destination for mount in container.mounts}
    wanted = filters.get("volume", ())
    return not wanted or not paths.isdisjoint(wanted)


def _matches_network_filter(shown: ContainerDetails, filters: Filters) -> bool:
    """Return whether a container passes the `network` filter of `docker ps`.

    The filter may give a network's name or a prefix of its id.
    """
    names = tuple(shown.container.networks)
    ids = tuple(shown.network_id(name) for name in names)
    wanted = filters.get("network", ())
    return not wanted or any(
        term in names or any(term and identity.startswith(term) for identity in ids) for term in wanted
    )


def _matches_port_filters(shown: ContainerDetails, parsed: _ParsedFilters) -> bool:
    if not parsed.published and not parsed.exposed:
        return True
    ports = ports_for_docker_ps(shown)
    exposed = {f"{port['PrivatePort']}/{port['Type']}" for port in ports}
    published = {f"{port['PublicPort']}/{port['Type']}" for port in ports if "PublicPort" in port}
    return not exposed.isdisjoint(parsed.exposed) or not published.isdisjoint(parsed.published)
