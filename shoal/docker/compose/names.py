"""Says what the containers and networks of a Compose project are called.

Each has two names. Steps and reports use the short one of the run: `web-2`, `play_default`. Programs also
find it by the name that `docker compose up` would give it: `shop-web-2`, `shop_default`.
"""

from collections.abc import Iterator, Mapping
from typing import Any, cast

from msgspec import Struct
from msgspec.structs import replace

from shoal.docker.compose import deploy
from shoal.scenario.schema.model import HELPER

type Model = Mapping[str, Any]
"""A project as `docker compose config` prints it."""

NAME = "play"
"""The Compose project name of a run. It is not the user's, because its volumes are removed at the end."""
PROJECT_LABEL, SERVICE_LABEL = "com.docker.compose.project", "com.docker.compose.service"
CLIENT = HELPER
CONTAINER_FIELDS = (
    "container",
    "containers",
    "to",
    "source",
    "addresses",
    "runs_in",
    "spared",
    "coordinators",
    "replaced",
)
NETWORK_FIELDS = ("network", "networks")


def run_name(key: str) -> str:
    """Return the name under which Shoal creates a Compose network or volume, such as `play_default`."""
    return f"{NAME}_{key}"


def short_replica_name(service: str, number: int) -> str:
    """Return the container name that Shoal gives replica ``number`` of a service: `web`, `web-2` and so on.

    A one-letter service always gets the number, because Docker refuses names of one character.
    """
    return service if number == 1 and len(service) > 1 else f"{service}-{number}"


def container_name(model: Model, service: str, number: int) -> str:
    """Return the container name that Compose gives replica ``number`` of a service, such as `shop-web-1`."""
    return str(model["services"][service].get("container_name") or f"{model['name']}-{service}-{number}")


def network_name(model: Model, key: str) -> str:
    """Return the full name that Compose gives the network ``key``, such as `shop_default`."""
    return str(model["networks"][key].get("name") or f"{model['name']}_{key}")


def find_replica(model: Model, name: str) -> tuple[str, int] | None:
    """Return the service and replica number for a container's short name or Compose name, or None."""
    replicas = [
        (service, number)
        for service, settings in model["services"].items()
        for number in range(1, deploy.replica_count(settings) + 1)
    ]
    by_name = {short_replica_name(*replica): replica for replica in replicas}
    by_name |= {container_name(model, *replica): replica for replica in replicas}
    return by_name.get(name)


def replace_names_in_fields[Part](
    part: Part, names: Mapping[str, str], fields: tuple[str, ...], field: str = ""
) -> Part:
    """Return a copy of a scenario, or of a value in it, with names replaced as the mapping ``names`` says.

    Only fields listed in ``fields`` are changed, at any depth. ``field`` is the field that holds ``part``.
    """
    changed: Any = part
    match part:
        case Struct():
            values = {
                key: replace_names_in_fields(getattr(part, key), names, fields, key)
                for key in part.__struct_fields__
            }
            changed = replace(part, **values)
        case dict():
            changed = {key: replace_names_in_fields(value, names, fields) for key, value in part.items()}
        case tuple() if field in fields:
            changed = tuple(names.get(name, name) for name in part)
        case tuple():
            changed = tuple(replace_names_in_fields(item, names, fields) for item in part)
        case str() if field in fields and field != "to":  # a single `to` is a name for DNS
            changed = names.get(part, part)
    return cast(Part, changed)


def image_of(model: Model, service: str) -> str:
    """Return the name of a Compose service's image.

    A service without an `image` key gets Compose's default name, PROJECT-SERVICE. Shoal does not change that
    name, because other services may refer to it.
    """
    return str(model["services"][service].get("image") or f"{model['name']}-{service}")


def link_aliases(model: Model) -> Iterator[tuple[str, str, str]]:
    """Yield (network, alias, target service) for each `links` entry that has an alias."""
    every = model["services"]
    for service in every.values():
        for target, _, alias in (link.partition(":") for link in service.get("links", ())):
            for key in every.get(target, {}).get("networks", ()):
                if alias not in ("", target) and key in service.get("networks", ()):
                    yield key, alias, target
