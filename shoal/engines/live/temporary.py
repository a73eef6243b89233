"""Starts a live cluster that fits a scenario, and exists only while the scenario is played."""

from collections.abc import Iterator, Mapping
from contextlib import contextmanager
from dataclasses import replace
from typing import Any

from shoal.cluster import lifecycle
from shoal.cluster.layout import ClusterOptions
from shoal.cluster.ownership import reserve_temporary_cluster_name
from shoal.docker.compose.networks import address_pool_settings
from shoal.scenario.schema.host_fault_steps import StoreMemberLostStep
from shoal.scenario.schema.model import Scenario
from shoal.scenario.schema.topology import node_settings_of

IDLE_PAUSE_S = 15
"""The interval of the routine work of a cluster that saves CPU time."""


@contextmanager
def temporary_cluster(
    scenario: Scenario,
    progress: lifecycle.Progress,
    model: Mapping[str, Any] | None = None,
    etcd_members: int = 0,
    *,
    saves_cpu: bool = False,
) -> Iterator[str]:
    """Start a temporary live cluster configured for the scenario, yield its name, and stop it afterwards."""
    name, options = reserve_temporary_cluster_name("play"), cluster_options_for(scenario, model)
    pause = {"idle_pause_s": str(IDLE_PAUSE_S)} if saves_cpu else {}
    members = etcd_members or options.etcd_members
    lifecycle.start(
        replace(options, name=name, settings={**pause, **options.settings}, etcd_members=members), progress
    )
    try:
        yield name
    finally:
        lifecycle.delete(name)


def cluster_options_for(scenario: Scenario, model: Mapping[str, Any] | None) -> ClusterOptions:
    """Return all options but the name of the temporary cluster of a scenario and its Compose project."""
    return ClusterOptions(
        nodes=scenario.nodes,
        settings=address_pool_settings(model or {}) | node_settings_of(scenario),
        etcd_members=required_etcd_member_count(scenario),
        temporary=True,
        broker="",  # nobody subscribes to it, and it takes a second of processor time to start
    )


def required_etcd_member_count(scenario: Scenario) -> int:
    """Return how many members the store of a scenario's cluster needs."""
    return 3 if any(isinstance(step, StoreMemberLostStep) for step in scenario.timeline) else 1
