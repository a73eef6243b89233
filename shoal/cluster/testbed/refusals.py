"""Refuses scenarios that a live cluster cannot play."""

from __future__ import annotations

import shlex

from shoal.advice.suggestions import suggested_command
from shoal.cluster.processes import is_process_alive, is_stopped_by_signal
from shoal.cluster.record import require_running_cluster
from shoal.node.edge.keeper.disk.requests import check_fuse_device
from shoal.scenario.schema import model
from shoal.scenario.schema.fault_steps import StoreMemberLostStep
from shoal.scenario.schema.injections import CLOCK_ADVICE
from shoal.scenario.schema.swarm_steps import RemoveNodeStep
from shoal.scenario.validation import data_folders
from shoal.scenario.validation.needs import EngineFeature, unmet_engine_requirements
from shoal.scenario.worlds.testbed import Unsupported


def check_scenario_is_playable(scenario: model.Scenario, *, is_guest: bool = False) -> None:
    """Raise Unsupported if a scenario cannot run on a live cluster.

    With ``is_guest``, the check is for a cluster inside the guest kernel rather than directly on this
    machine.
    """
    if missing := unmet_engine_requirements(scenario, "guest" if is_guest else "live"):
        simulated = f'"{suggested_command("sim")}"'
        advice = {
            EngineFeature.MANY_NODES: f": {simulated} plays it in a simulation, if it has no real programs",
            EngineFeature.LOCAL: f': use "{suggested_command("play --allow-local")}"',
            EngineFeature.FINDING: f': use "{suggested_command("play")}"',
            EngineFeature.CLOCKS: f", except with {simulated}. {CLOCK_ADVICE}",
        }
        raise _unplayable_error(missing[0].reason + advice.get(missing[0].feature, f", or use {simulated}"))
    if not is_guest and data_folders.has_data_folders(scenario):
        try:
            check_fuse_device()
        except OSError as error:
            raise _unplayable_error(str(error)) from None


def refuse_local_commands(scenario: model.Scenario) -> None:
    """Raise Unsupported if a scenario runs commands on the user's machine. The error lists the commands."""
    commands = [
        shlex.join(step.command)
        for step in scenario.timeline
        if isinstance(step, model.ExecStep) and step.local
    ]
    if not commands:
        return
    listed = "; ".join(dict.fromkeys(commands))
    raise Unsupported(
        f"this scenario runs commands on your own machine: {listed}. "
        f'If you trust it, use "{suggested_command("play --allow-local")}"'
    )


def check_cluster_fits_scenario(scenario: model.Scenario, cluster: str) -> None:
    """Raise Unsupported if the running cluster named ``cluster`` cannot play the scenario."""
    entries = require_running_cluster(cluster).nodes
    for step in scenario.timeline:
        if isinstance(step, StoreMemberLostStep) and require_running_cluster(cluster).etcd_members < 2:
            raise _unplayable_error(
                "the store of this cluster has one member. Without --name, Shoal starts a cluster with three"
            )
        if isinstance(step, RemoveNodeStep):
            raise _unplayable_error(
                f'it removes a node of cluster "{cluster}". Without --name, Shoal starts a new one'
            )
    if any(network.ingress for network in scenario.networks.values()):
        raise _unplayable_error(
            f'it replaces the ingress network of cluster "{cluster}". Without --name, Shoal starts a new one'
        )
    if scenario.finding:
        raise _unplayable_error("the experiments of a finding need a cluster of their own: leave out --name")
    if scenario.settings:
        raise _unplayable_error(
            f'it changes settings, but cluster "{cluster}" is running. Without --name, Shoal starts a new one'
        )
    if len(entries) < scenario.nodes:
        raise _unplayable_error(
            f'it needs {scenario.nodes} nodes, but cluster "{cluster}" has {len(entries)}'
        )
    for entry in entries:
        name = entry.config.name
        if entry.state == "elsewhere":
            raise _unplayable_error("its nodes run on other machines")
        if not is_process_alive(entry.process):
            raise _unplayable_error(
                f'{name} is not running: start it with "{suggested_command(f"restart {name}", cluster)}"'
            )
        if entry.process is not None and is_stopped_by_signal(entry.process):
            raise _unplayable_error(
                f'{name} is frozen: resume it with "{suggested_command(f"resume {name}", cluster)}"'
            )


def _unplayable_error(reason: str) -> Unsupported:
    return Unsupported(f"this scenario cannot be played here: {reason}")
