"""Draws random values for the workload options that a scenario with the common recipe leaves unset."""

import random
from typing import Any

from msgspec.structs import replace

from shoal.databases.catalog import SYSTEMS
from shoal.node.chaos.durations import span
from shoal.scenario.schema.background import CLIENTS_MAX, ScenarioTraffic
from shoal.scenario.schema.values import Seconds
from shoal.scenario.schema.variant import ScenarioWithChangedFaults
from shoal.scenario.workload_models.table import MODELS

CLIENT_FACTORS = (1, 1, 2, 3)
CLIENTS_IN_CLUSTER = (1, 1, 2)
KEYS = (2, 3, 5, 10)
APPENDS = (2, 4, 8, 32)
"""The choices for `appends`. Small values cause mostly inserts, and large values mostly updates."""
PAUSES_S = (0.0, 0.005, 0.02)


def with_random_workload_options(
    scenario: ScenarioWithChangedFaults, rng: random.Random, *, adds_readers: bool
) -> ScenarioWithChangedFaults:
    """Return the scenario with random options in its workloads, and a note on each choice for the summary."""
    traffic, choices = list(scenario.traffic), list(scenario.choices)
    for number, spec in enumerate(scenario.traffic):
        spare_clients = CLIENTS_MAX - sum(entry.client_count for entry in traffic)
        options: dict[str, Any] = {}
        if adds_readers and _wants_readers(spec) and spare_clients >= len(spec.source_containers):
            options["readers"] = 1
            spare_clients -= len(spec.source_containers)
        if spec.model:
            options |= _random_workload_options(spec, spare_clients, rng)
        if options:
            traffic[number] = replace(spec, **options)
            shown = (f"{key}: {span(value) if key == 'pause' else value}" for key, value in options.items())
            choices.append(f"{spec.name}: this seed has chosen {', '.join(shown)}")
    return replace(scenario, traffic=tuple(traffic), choices=tuple(choices))


def _wants_readers(spec: ScenarioTraffic) -> bool:
    """Return whether a workload leaves `readers` open, and has its reads judged during the run anyway."""
    if not spec.model or spec.readers is not None:
        return False
    model = MODELS[spec.model]
    return model.allows_readers and (model.reads if spec.reads is None else spec.reads) > 0


def _random_workload_options(spec: ScenarioTraffic, spare_clients: int, rng: random.Random) -> dict[str, Any]:
    most = spec.clients_per_container + spare_clients // len(spec.source_containers)
    options: dict[str, Any] = {"clients": min(most, spec.clients_per_container * rng.choice(CLIENT_FACTORS))}
    if MODELS[spec.model].judges_isolation:
        options |= {"keys": rng.choice(KEYS), "appends": rng.choice(APPENDS)}
    elif spec.system and SYSTEMS[spec.system].has_one_writer and len(spec.source_containers) > 2:
        del options["clients"]  # only the clients of the primary work, so one each would never overlap
    elif len(spec.source_containers) > 2:  # each client costs a program start after each kill
        options["clients"] = min(most, rng.choice(CLIENTS_IN_CLUSTER))
    if spec.has_command("begin"):
        options["pause"] = Seconds(rng.choice(PAUSES_S))
    return {key: value for key, value in options.items() if getattr(spec, key) is None}
