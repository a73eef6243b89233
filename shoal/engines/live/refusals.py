"""Refuses scenarios that a live cluster cannot play."""

import shlex
from collections.abc import Iterator, Mapping
from importlib.util import find_spec

from shoal.cluster.hosts.host import Host
from shoal.cluster.record import require_running_cluster
from shoal.cluster.supervisor_client import foreign_store_message
from shoal.databases.catalog import SYSTEMS
from shoal.docker.compose.project import DeployableComposeProject
from shoal.node.containers.host_paths import describe_missing_mount, is_emulated_host_path
from shoal.node.keeper.disk.requests import check_fuse_device
from shoal.scenario.schema import model
from shoal.scenario.schema.containers import ScenarioContainer
from shoal.scenario.schema.declared import all_programs
from shoal.scenario.schema.host_fault_steps import StoreMemberLostStep
from shoal.scenario.schema.injections import CLOCK_ADVICE
from shoal.scenario.schema.swarm_steps import RemoveNodeStep
from shoal.scenario.schema.topology import topology_of
from shoal.scenario.validation import data_folders
from shoal.scenario.validation.needs import EngineFeature, unmet_engine_requirements
from shoal.system.advice.packages import python_packages_advice
from shoal.system.advice.suggestions import suggested_command
from shoal.testbed.interface import Unsupported


def check_scenario_is_playable(scenario: model.Scenario, *, is_guest: bool = False) -> None:
    """Raise Unsupported if a scenario cannot run on a live cluster.

    With ``is_guest``, the check is for a cluster inside the guest kernel rather than directly on this
    machine.
    """
    if missing := unmet_engine_requirements(scenario, "guest" if is_guest else "live"):
        simulated = f'"{suggested_command("sim")}"'
        advice = {
            EngineFeature.MANY_NODES: f": {simulated} plays it in a simulation, if it has no real programs",
            EngineFeature.NODES_BEYOND_GUEST: f': use "{suggested_command("play")}"',
            EngineFeature.LOCAL: f': use "{suggested_command("play --allow-local")}"',
            EngineFeature.FINDING: f': use "{suggested_command("play")}"',
            EngineFeature.CLOCKS: f", except with {simulated} on x86-64. {CLOCK_ADVICE}",
        }
        raise _unplayable_error(missing[0].reason + advice.get(missing[0].feature, f", or use {simulated}"))
    for spec in scenario.traffic:
        if spec.system and find_spec(library := SYSTEMS[spec.system].library) is None:
            raise Unsupported(
                f"the client of {spec.system} needs the Python package {library}: {python_packages_advice()}"
            )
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
    running = require_running_cluster(cluster)
    entries = running.nodes
    for step in scenario.timeline:
        if isinstance(step, StoreMemberLostStep) and running.is_remote:
            raise _unplayable_error(foreign_store_message(running))
        if isinstance(step, StoreMemberLostStep) and running.etcd_members < 2:
            raise _unplayable_error(
                "the store of this cluster has one member. Without --name, Shoal starts a cluster with three"
            )
        if isinstance(step, RemoveNodeStep):
            raise _unplayable_error(
                f'it removes a host of cluster "{cluster}". Without --name, Shoal starts a new one'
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
    if topology_of(scenario) not in (None, running.topology):
        raise _unplayable_error(
            f'its sites or links differ from those of "{cluster}". Without --name, Shoal starts a new one'
        )
    if len(entries) < scenario.nodes:
        raise _unplayable_error(
            f'it needs {scenario.nodes} hosts, but cluster "{cluster}" has {len(entries)}'
        )
    names = [entry.config.name for entry in entries]
    for number in range(1, scenario.nodes + 1):
        if f"node-{number}" not in names:
            raise _unplayable_error(
                f'it needs a host named node-{number}, but cluster "{cluster}" has {", ".join(names)}'
            )
    for entry in entries:
        if reason := entry.why_not_running() or entry.no_access:
            removal = f'. If it is gone for good: "docker node rm --force {entry.config.name}"'
            raise _unplayable_error(reason + (removal if entry.state == "silent" else ""))


def check_machines_fit_scenario(
    hosts: Mapping[str, Host], scenario: model.Scenario, project: DeployableComposeProject | None
) -> None:
    """Raise Unsupported if the machine of a host lacks a file or device that the scenario needs there."""
    remote = {node: host for node, host in hosts.items() if host.connections is not None}
    if not remote:
        return
    if project is not None and (shared := sorted(project.shared_volumes())):
        raise _unplayable_error(
            f"hosts on different machines cannot share the volume {shared[0]}: "
            "put its services on one host with `place`, or leave out --name"
        )
    for node, host in remote.items():
        for path in _mounted_paths(scenario, project, node):
            if path and not is_emulated_host_path(path) and not host.machine.has_path(path):
                raise _unplayable_error(describe_missing_mount(node, path))
        if data_folders.has_data_folders(scenario):
            try:
                host.machine.check_fuse_device()
            except OSError as error:
                raise _unplayable_error(f"on {node}, {error}") from None


def _mounted_paths(
    scenario: model.Scenario, project: DeployableComposeProject | None, node: str
) -> Iterator[str]:
    """Yield the paths that containers of a scenario may mount on a node, and "" for those without any."""
    for _, program in all_programs(scenario):
        if not isinstance(program, ScenarioContainer) or program.on == node:
            yield program.files
    if project is None:
        return
    for name, service in project.services_in_dependency_order.items():
        if node in project.hosts_of(name):
            yield from (mount["source"] for mount in service.get("volumes", ()) if mount["type"] == "bind")
            for kind in ("secrets", "configs"):
                yield from (
                    project.model[kind][used["source"]].get("file", "") for used in service.get(kind, ())
                )


def _unplayable_error(reason: str) -> Unsupported:
    return Unsupported(f"this scenario cannot be played here: {reason}")
