"""Lets `web-*` name all replicas of the Compose service or the container web."""

import re
from collections.abc import Mapping, Sequence
from typing import Any

from msgspec import Struct
from msgspec.structs import replace

from shoal.scenario.schema import model
from shoal.scenario.schema.background import ScenarioTraffic
from shoal.scenario.schema.roles import listed_candidates
from shoal.scenario.schema.step_keys import container_fields_of, container_of, node_fields_of

ALL = "-*"
_ADDRESS = re.compile(r"(?P<scheme>(\w+://)?)(?P<host>[^:/]+)(?P<rest>.*)")
type Replicas = Mapping[str, Sequence[str]]
"""The containers that each name such as `web-*` stands for."""


def expand_replica_names(names: Sequence[str], replicas: Replicas) -> tuple[str, ...]:
    """Expand each wildcard such as `web-*` in ``names`` into the container names of that service."""
    if replicas.keys().isdisjoint(names):
        return tuple(names)
    return tuple(dict.fromkeys(replica for name in names for replica in replicas.get(name, (name,))))


def expand_container_lists[Part: Struct](part: Part, replicas: Replicas) -> Part:
    """Return a part of a scenario with each `web-*` in its container lists expanded to the replicas."""
    changes: dict[str, Any] = {}
    for field in ("containers", "to", "source", "addresses", "spared", "coordinators", "replaced"):
        if isinstance(names := getattr(part, field, None), tuple):
            changes[field] = expand_replica_names(names, replicas)
    return replace(part, **changes)


def _expand_in_traffic(traffic: ScenarioTraffic, replicas: Replicas) -> ScenarioTraffic:
    """Expand `web-*` in `from` and `to`, also where it is the host of an address, as in `web-*:8000/cart`."""
    sources = expand_replica_names(traffic.source_containers, replicas)
    if sources != traffic.source_containers:
        traffic = replace(traffic, source=sources)
    targets: list[str] = []
    for target in traffic.targets:
        address = _ADDRESS.fullmatch(target)
        if address and address["host"] in replicas:
            targets += [f"{address['scheme']}{name}{address['rest']}" for name in replicas[address["host"]]]
        else:
            targets.append(target)
    return traffic if tuple(targets) == traffic.targets else replace(traffic, to=tuple(targets))


def _expand_candidates(value: object, replicas: Replicas) -> object:
    """Expand `web-*` in each role of a field that lists its candidates, as in `primary=web-*`."""
    if isinstance(value, tuple):
        return tuple(_expand_candidates(element, replicas) for element in value)
    if isinstance(value, str) and (candidates := listed_candidates(value, watches=())):
        return f"{value.partition('=')[0]}={','.join(expand_replica_names(candidates, replicas))}"
    return value


def expand_replicas_in_step(step: model.AnyStep, replicas: Replicas) -> list[model.AnyStep]:
    """Expand each `web-*` in a step. A step that takes a single container becomes one step per replica."""
    for field, value in (container_fields_of(step) | node_fields_of(step)).items():
        if (expanded := _expand_candidates(value, replicas)) != value:
            step = replace(step, **{field: expanded})
    step, name = expand_container_lists(step, replicas), container_of(step)
    if name not in replicas:
        return [step]
    if isinstance(step, model.LifecycleStep) and not step.containers:
        return [replace(step, container="", containers=tuple(replicas[name]))]
    return [replace(step, container=replica) for replica in replicas[name]]


def expand_replica_patterns(scenario: model.Scenario, replicas: Replicas) -> model.Scenario:
    """Return the scenario with each pattern such as `web-*` expanded to the names of the replicas."""
    allowances: dict[str, Any] = {}
    for key in model.ALLOWANCES:
        if isinstance(names := getattr(scenario, key), tuple):
            allowances[key] = expand_replica_names(names, replicas)
    return replace(
        scenario,
        **allowances,
        timeline=tuple(
            step for written in scenario.timeline for step in expand_replicas_in_step(written, replicas)
        ),
        chaos=tuple(expand_container_lists(chaos, replicas) for chaos in scenario.chaos),
        setup=tuple(expand_container_lists(setup, replicas) for setup in scenario.setup),
        traffic=tuple(_expand_in_traffic(traffic, replicas) for traffic in scenario.traffic),
        judge=tuple(expand_container_lists(rule, replicas) for rule in scenario.judge),
        watch={name: expand_container_lists(watch, replicas) for name, watch in scenario.watch.items()},
    )
