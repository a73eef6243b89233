"""Interprets the `deploy` key of a Compose service. Each subkey is honored, rejected, or warned about.

All containers of a service run on one host, unless `place` or these keys spread them.
"""

import itertools
import os
import re
from collections import Counter
from collections.abc import Iterator, Mapping, Sequence
from typing import Any

from shoal.node.model.facts import SYSTEM
from shoal.node.services.constraints import Constraint, parse

type Service = Mapping[str, Any]
"""A service as `docker compose config` prints it."""

_HOST = re.compile(r"node-[1-9]\d{0,3}", re.IGNORECASE)
_PLATFORM = {"node.platform.os": SYSTEM, "node.platform.arch": os.uname().machine}
_OF_COMPOSE = ("replicas", "resources", "restart_policy")
"""The subkeys that Compose itself honors."""
_OF_SHOAL = ("placement", "mode")
_RETRIES = ("condition", "max_attempts")
"""The keys of `restart_policy` that also apply to a plain container."""
_POLICIES = {"any": "always", "none": "no"}


def replica_count(service: Service) -> int:
    """Return how many containers a service has."""
    return int(service.get("scale", service.get("deploy", {}).get("replicas", 1)))


def restart_policy(service: Service) -> str:
    """Return the restart policy of a service's containers. As in Compose, `deploy` overrides `restart`."""
    policy = service.get("deploy", {}).get("restart_policy")
    if policy is None:
        return str(service.get("restart", "no"))
    condition = str(policy.get("condition", "any"))
    return _POLICIES.get(condition, condition)


def first_permitted_host(service: Service) -> str:
    """Return the first emulated host that meets a Compose service's placement constraints, or "node-1"."""
    known = _supported_constraints(service)
    named = (rule.value.lower() for rule in known if rule.is_equal and rule.key.lower() == "node.hostname")
    first = (f"node-{number}" for number in range(1, len(known) + 2))
    return next((host for host in itertools.chain(named, first) if _meets_constraints(host, known)), "node-1")


def is_global_service(service: Service) -> bool:
    """Return whether a service has one container on each host."""
    return bool(service.get("deploy", {}).get("mode", "").startswith("global"))


def replica_hosts(service: Service, placed: Sequence[str], hosts: Sequence[str]) -> list[str]:
    """Return the host of each replica of a Compose service.

    ``placed`` lists the hosts that the scenario assigns to the service. If it is empty, the service's
    `deploy` settings choose among ``hosts``.
    """
    among = placed
    if not among and needs_several_hosts(service):
        among = permitted_hosts(service, hosts)
    among = among or [first_permitted_host(service)]
    return (
        [*among]
        if is_global_service(service)
        else [*itertools.islice(itertools.cycle(among), replica_count(service))]
    )


def needs_several_hosts(service: Service) -> bool:
    """Return whether `deploy` asks for the containers of a service to be on several hosts."""
    placement = _placement_settings(service)
    is_limited = 0 < placement.get("max_replicas_per_node", 0) < replica_count(service)
    return bool(is_global_service(service) or is_limited or placement.get("preferences"))


def permitted_hosts(service: Service, hosts: Sequence[str]) -> list[str]:
    """Return the hosts that meet a service's constraints on the hostname and the platform."""
    return [host for host in hosts if _meets_constraints(host, _supported_constraints(service))]


def unsupported_constraints(service: Service) -> list[str]:
    """Return the placement constraints of a Compose service that Shoal cannot evaluate.

    These refer to node labels, roles, addresses, or hostnames other than node-1, node-2 and so on.
    """
    return [
        text
        for text in _placement_settings(service).get("constraints", ())
        if _parse_supported_constraint(text) is None
    ]


def ignored_keys(service: Service) -> list[str]:
    """Return the `deploy` settings of a Compose service that Shoal ignores, as they need a swarm service."""
    deploy = service.get("deploy", {})
    keys = [key for key, value in deploy.items() if value and key not in (*_OF_COMPOSE, *_OF_SHOAL)]
    keys += [f"restart_policy.{key}" for key in deploy.get("restart_policy", ()) if key not in _RETRIES]
    reserved = deploy.get("resources", {}).get("reservations", ())
    keys += [f"resources.reservations.{key}" for key in reserved if key not in ("memory", "devices")]
    return [f"deploy.{key}" for key in keys]


def deploy_settings_for_compose(service: Service) -> dict[str, Any]:
    """Return the `deploy` settings that are passed on to Compose: replicas, resources and restart policy."""
    deploy = {key: value for key, value in service["deploy"].items() if value != {} and key in _OF_COMPOSE}
    if "restart_policy" in service["deploy"]:  # without a condition, Compose would restart nothing
        kept = {key: value for key, value in deploy.get("restart_policy", {}).items() if key in _RETRIES}
        deploy["restart_policy"] = {"condition": "any", **kept}
    return deploy


def placement_problems(
    name: str, service: Service, placed: Sequence[str], chosen: Sequence[str], hosts: Sequence[str]
) -> Iterator[str]:
    """Yield an error message for each placement rule of a Compose service that cannot be met.

    ``placed`` lists the hosts that the scenario assigns to the service, ``chosen`` the resulting host of each
    replica, and ``hosts`` all hosts.
    """
    placement = _placement_settings(service)
    for text in placement.get("constraints", ()):
        try:
            parse(text)
        except ValueError as error:
            yield f'{name} has "{text}" in deploy.placement: {error}'
    written = ", ".join(
        text for text in placement.get("constraints", ()) if _parse_supported_constraint(text) is not None
    )
    permitted = permitted_hosts(service, hosts)
    if not permitted:
        yield f"no host of this scenario meets deploy.placement of {name} ({written}): change it, or nodes"
    elif wrong := next((host for host in (*placed, *chosen) if host not in permitted), ""):
        yield f"{wrong} does not meet deploy.placement of {name} ({written}): leave {name} out of place"
    if (foreign := unsupported_constraints(service)) and not placed:
        yield (
            f"{name} has {foreign[0]} in deploy.placement, but a project's hosts are only told apart by "
            f"the names node-1, node-2 ...: say which one is meant, as in place: {{{name}: node-1}}"
        )
    if is_global_service(service) and sorted(chosen) != sorted({*placed} if foreign else permitted):
        mode = service["deploy"]["mode"]
        yield f"{name} has deploy.mode {mode}, so it runs once on each host: leave {name} out of place"
    if len(placed) > max(1, len(chosen)):
        yield f"place has {len(placed)} hosts for {name}, but it has only {len(chosen)}: add replicas"
    for host, count in Counter(chosen).most_common(1):
        if 0 < (most := placement.get("max_replicas_per_node", 0)) < count:
            yield (
                f"{name} has {len(chosen)} replicas and deploy.placement.max_replicas_per_node {most}, "
                f"but {count} would run on {host}: give it more hosts, in nodes or place"
            )


def _placement_settings(service: Service) -> Mapping[str, Any]:
    placement: Mapping[str, Any] = service.get("deploy", {}).get("placement", {})
    return placement


def _supported_constraints(service: Service) -> list[Constraint]:
    return [
        constraint
        for constraint in map(
            _parse_supported_constraint, _placement_settings(service).get("constraints", ())
        )
        if constraint is not None
    ]


def _parse_supported_constraint(text: str) -> Constraint | None:
    """Parse a constraint. Return None unless it is about the platform or a hostname such as node-2."""
    try:
        constraint = parse(text)
    except ValueError:
        return None  # `placement_problems` refuses it
    key = constraint.key.lower()
    is_host = key == "node.hostname" and _HOST.fullmatch(constraint.value)
    return constraint if is_host or key in _PLATFORM else None


def _meets_constraints(host: str, constraints: Sequence[Constraint]) -> bool:
    facts = {**_PLATFORM, "node.hostname": host}
    return all((facts[rule.key.lower()] == rule.value.lower()) == rule.is_equal for rule in constraints)
