"""Applies a client's `--filter` options to networks, volumes, events and nodes.

Sources: moby daemon/list.go, daemon/network, daemon/events/filter.go, daemon/cluster/filters.go.
"""

from collections.abc import Mapping, Sequence

from ..errors import Failed, InvalidParameter
from ..model.event import EngineEvent
from ..model.facts import SwarmNodeWithStatus
from ..model.mount import VOLUME_DRIVER, VolumeRecord
from ..model.network import NetworkRecord
from . import filters as by
from .filters import Filters

NETWORK_FILTERS = ("dangling", "driver", "id", "label", "name", "scope", "type")
PRUNE_FILTERS = ("label", "label!", "until")
VOLUME_FILTERS = ("dangling", "driver", "label", "name")
VOLUME_PRUNE_FILTERS = ("all", "label", "label!")
NODE_FILTERS = ("id", "label", "membership", "name", "node.label", "role")

_ACTORS = (
    "daemon",
    "container",
    "plugin",
    "volume",
    "network",
    "node",
    "service",
    "secret",
    "config",
)
"""Object kinds that are also event filters, as in `--filter container=web`."""
_FUZZY_ACTIONS = ("health_status", "exec_create", "exec_start")


def matching_networks(found: Sequence[tuple[NetworkRecord, int]], filters: Filters) -> list[NetworkRecord]:
    """Return the networks that match the filters of `docker network ls`.

    ``found`` pairs each network with its number of endpoints. Raises InvalidParameter or Failed for an
    invalid filter.
    """
    dangling = _parse_dangling_filter(filters)
    for kind in filters.get("type", ()):
        if kind not in ("builtin", "custom"):
            raise Failed(f"invalid filter: 'type'='{kind}'")
    return [
        network
        for network, users in found
        if by.matches_exactly(filters, "driver", network.driver)
        and by.matches_pattern(filters, "name", network.name)
        and by.matches_pattern(filters, "id", network.id)
        and by.matches_labels(filters, network.labels)
        and by.matches_exactly(filters, "scope", network.scope)
        and by.matches_exactly(filters, "type", "builtin" if network.predefined else "custom")
        and dangling in (None, not network.predefined and users == 0)
    ]


def matching_volumes(found: Sequence[tuple[VolumeRecord, int]], filters: Filters) -> list[VolumeRecord]:
    """Return the volumes that match the filters of `docker volume ls`.

    ``found`` pairs each volume with the number of containers that mount it. Raises InvalidParameter for an
    invalid filter.
    """
    dangling = by.parse_boolean_filter(filters, "dangling")
    return [
        volume
        for volume, users in found
        if by.matches_exactly(filters, "driver", VOLUME_DRIVER)
        and by.matches_pattern(filters, "name", volume.name)
        and by.matches_labels(filters, volume.labels)
        and dangling in (None, users == 0)
    ]


def _parse_dangling_filter(filters: Filters) -> bool | None:
    values = filters.get("dangling", ())
    if not values:
        return None
    if len(values) > 1:
        raise InvalidParameter('got more than one value for filter key "dangling"')
    if values[0] not in ("0", "1", "false", "true"):
        raise InvalidParameter(
            'invalid value for filter \'dangling\', must be "true" (or "1"), or "false" (or "0")'
        )
    return values[0] in ("1", "true")


def is_prunable(labels: Mapping[str, str], created: float, filters: Filters, until: float) -> bool:
    """Return whether an object with these labels and this creation time matches a prune command's filters.

    Objects created after ``until`` do not match. Both times are in seconds since 1970.
    """
    return (
        created <= until and by.matches_labels(filters, labels) and by.lacks_excluded_labels(filters, labels)
    )


def event_matches(happened: EngineEvent, filters: Filters) -> bool:
    """Return whether an event matches the filters of `docker events`.

    As in Docker, unknown filters are ignored.
    """
    actions = filters.get("event", ())
    fuzzy = any(action in _FUZZY_ACTIONS for action in actions)
    name = happened.attributes.get("name", "")
    return (
        (by.matches_prefix if fuzzy else by.matches_exactly)(filters, "event", happened.action)
        and by.matches_exactly(filters, "type", happened.kind)
        and by.matches_exactly(filters, "scope", happened.scope)
        and by.matches_labels(filters, happened.attributes)
        and _matches_image_filter(happened, filters)
        and all(by.matches_prefix(filters, kind, happened.actor, name) for kind in _ACTORS)
    )


def _matches_image_filter(happened: EngineEvent, filters: Filters) -> bool:
    """Return whether an event passes the `image` filter of `docker events`.

    The filter names an image, with or without its tag, and also matches the containers of that image.
    """
    image = happened.attributes.get("name" if happened.kind == "image" else "image", "")
    names = [image, happened.actor]
    return by.matches_exactly(filters, "image", *names, *(name.partition(":")[0] for name in names))


def matching_nodes(found: Sequence[SwarmNodeWithStatus], filters: Filters) -> list[SwarmNodeWithStatus]:
    """Return the nodes that match the filters of `docker node ls`.

    As in Docker, an unknown value of the `role` or `membership` filter raises Failed.
    """
    for name, allowed in (("role", ("worker", "manager")), ("membership", ("pending", "accepted"))):
        for value in filters.get(name, ()):
            if value.lower() not in allowed:
                raise Failed(f"Invalid {name} filter: '{value}'")
    roles = {"role": tuple(value.lower() for value in filters.get("role", ()))}
    accepted = {"membership": tuple(value.lower() for value in filters.get("membership", ()))}
    return [
        seen
        for seen in found
        if by.matches_prefix(filters, "id", seen.record.id)
        and by.matches_prefix(filters, "name", seen.record.name)
        and by.matches_labels(filters, seen.record.labels, "node.label")
        and by.matches_labels(filters, {}, "label")  # engine labels: emulated hosts have none
        and by.matches_exactly(roles, "role", seen.record.role)
        and by.matches_exactly(accepted, "membership", "accepted")
    ]
