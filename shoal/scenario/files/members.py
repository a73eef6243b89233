"""Turns a container with `replicas` into that many containers, so that one number sizes a cluster."""

import itertools
import re
from collections.abc import Iterator
from typing import Any

from msgspec.structs import replace

from shoal.scenario.files.located_yaml import Positions
from shoal.scenario.schema.declared import node_names
from shoal.scenario.schema.model import Scenario
from shoal.scenario.schema.replicas import ALL, Replicas
from shoal.scenario.validation.limits import Problem

KEY = "replicas"
REPLICAS_MAX = 200
ALL_HOSTS = f"node{ALL}"
_OWN = re.compile(r"(?<!\$)\{(name|number)\}")  # ${name} is a shell's
_EACH = re.compile(r"(?<!\$)\{each:((?:[^{}]|\{name\}|\{number\})*)\}")


def _replicated_containers(parsed: Any) -> dict[str, dict[str, Any]]:
    containers = parsed.get("containers") if isinstance(parsed, dict) else None
    if not isinstance(containers, dict):
        return {}
    return {name: keys for name, keys in containers.items() if isinstance(keys, dict) and KEY in keys}


def replica_problems(parsed: Any) -> Iterator[Problem]:
    """Yield (path, message) for each error in the `replicas` of a parsed scenario's containers."""
    for name, keys in _replicated_containers(parsed).items():
        count, key = keys[KEY], ("containers", name, KEY)
        if type(count) is not int or not 1 <= count <= REPLICAS_MAX:
            yield key, f"write a whole number from 1 to {REPLICAS_MAX}"
        elif taken := [member for member in _names_of(name, count) if member in parsed["containers"]]:
            yield key, f'one of its replicas is "{taken[0]}", like another container: rename one of them'


def _names_of(name: str, count: int) -> list[str]:
    return [f"{name}-{number}" for number in range(1, count + 1)]


def with_listed_replicas(parsed: Any, positions: Positions) -> tuple[Any, Replicas]:
    """Return a parsed scenario with a container for each replica, and the names that `web-*` stands for.

    The replicas get the ``positions`` of their container. One without a host has "" in `on`.
    """
    replicated = _replicated_containers(parsed)
    if not replicated:
        return parsed, {}
    containers, replicas = {}, {}
    for name, keys in parsed["containers"].items():
        if name not in replicated:
            containers[name] = keys
            continue
        members = replicas[name + ALL] = _names_of(name, keys[KEY])
        places = {key[2:]: place for key, place in positions.items() if key[:2] == ("containers", name)}
        for number, member in enumerate(members, start=1):
            containers[member] = _replica(name, keys, members, number)
            positions.update({("containers", member, *key): place for key, place in places.items()})
    return parsed | {"containers": containers}, replicas


def _replica(name: str, keys: dict[str, Any], members: list[str], number: int) -> dict[str, Any]:
    replica = {"on": ""} | {key: value for key, value in keys.items() if key != KEY}
    for key in replica.keys() & {"command", "environment"}:
        replica[key] = _fill(replica[key], members, number)
    # As in Compose, the common name leads to all replicas. Only a network of the user's has names.
    has_names = replica.get("networks") or replica.get("network", "bridge") not in ("bridge", "host", "none")
    if has_names and isinstance(aliases := replica.get("aliases", []), list):
        replica["aliases"] = [*aliases, name]
    return replica


def _fill(value: Any, members: list[str], number: int) -> Any:
    """Replace the placeholders in the texts of a value, for the replica with this number."""
    if isinstance(value, list):
        return [_fill(item, members, number) for item in value]
    if isinstance(value, dict):
        return {key: _fill(item, members, number) for key, item in value.items()}
    if not isinstance(value, str):
        return value

    def for_replica(text: str, number: int) -> str:
        return _OWN.sub(lambda found: members[number - 1] if found[1] == "name" else str(number), text)

    def for_all(found: re.Match[str]) -> str:
        return ",".join(for_replica(found[1], other) for other in range(1, len(members) + 1))

    return for_replica(_EACH.sub(for_all, value), number)


def with_spread_replicas(scenario: Scenario, replicas: Replicas) -> Scenario:
    """Give the replicas without a host the hosts in turn, and list all hosts where `place` has `node-*`."""
    hosts, containers = node_names(scenario), dict(scenario.containers)
    for members in replicas.values():
        for member, host in zip(members, itertools.cycle(hosts)):
            if not containers[member].on:
                containers[member] = replace(containers[member], on=host)
    place = dict(scenario.place)
    for service, given in scenario.place.items():
        if given in (ALL_HOSTS, (ALL_HOSTS,)):
            place[service] = hosts
    return replace(scenario, containers=containers, place=place)
