"""Warns if a fault of `shoal chaos` hits more, or less, than the user may expect."""

import contextlib
from collections.abc import Iterator, Sequence

from shoal.cluster.node_containers import list_node_containers, task_and_service_names
from shoal.cluster.record import NodeEntry
from shoal.docker import api
from shoal.docker.api.client import EngineClient
from shoal.docker.api.errors import EngineApiError
from shoal.node.chaos.faults import FaultInjectionRequest
from shoal.node.chaos.kinds import Plane
from shoal.node.config import DATA_PORT
from shoal.node.model.network import GATEWAY_BRIDGE
from shoal.scenario.schema.fault_steps import LinkDownStep, PartitionStep
from shoal.scenario.schema.injections import node_groups_of
from shoal.scenario.schema.step import FaultStep


def warnings_about_fault(
    entries: list[NodeEntry], step: FaultStep, node_injections: Sequence[tuple[str, FaultInjectionRequest]]
) -> Iterator[str]:
    """Yield the warnings about a fault that the running nodes ``entries`` have got."""
    yield from _shared_namespace_warnings(entries, step)
    yield from _missing_link_warnings(entries, step)
    yield from _wrong_vxlan_port_warnings(entries, step)
    yield from _no_target_warnings(entries, step, node_injections)


def _shared_namespace_warnings(entries: list[NodeEntry], step: FaultStep) -> Iterator[str]:
    """Yield a warning for each target container whose network namespace is shared with other programs."""
    named = {*step.containers, *step.to}
    if not named:
        return
    for entry in entries:
        for container in list_node_containers(entry) or ():
            mode = container.host_config.network_mode
            if named.isdisjoint((container.name, *task_and_service_names(container))):
                continue
            if mode == "host":
                yield (
                    f'"{container.name}" uses the network of {entry.config.name}: '
                    "the fault also hits all other programs in that network."
                )
            elif mode.startswith("container:"):
                yield (f'"{container.name}" uses the network of another container: the fault hits both.')


def _missing_link_warnings(entries: list[NodeEntry], step: FaultStep) -> Iterator[str]:
    """Yield a warning for each running container that has none of the links that should go down."""
    if not (isinstance(step, LinkDownStep) and step.containers):
        return
    for entry in entries:
        for container in list_node_containers(entry) or ():
            if {container.name, *task_and_service_names(container)}.isdisjoint(step.containers):
                continue
            joined = container.network_settings.networks.keys() - {"none"}
            is_unlisted = GATEWAY_BRIDGE in step.networks or any(map(str.isdecimal, step.networks))
            if is_unlisted or container.host_config.network_mode.startswith("container:"):
                continue
            if not joined or (step.networks and joined.isdisjoint(step.networks)):
                networks = " or ".join(step.networks) or "any network"
                yield f'"{container.name}" has no link to {networks}: the fault acts when it gets one.'


def _wrong_vxlan_port_warnings(entries: list[NodeEntry], step: FaultStep) -> Iterator[str]:
    """Yield a warning if a fault seems meant for VXLAN traffic, but names the wrong UDP port.

    For example, the fault has `--port 4789`, but the swarm was created with another --data-path-port.
    """
    aims_at_vxlan = DATA_PORT in step.ports or (step.ports and Plane.DATA in step.planes)
    if not aims_at_vxlan or step.containers or step.to:
        return
    ports = set()
    for entry in entries:
        with contextlib.suppress(EngineApiError):
            swarm = EngineClient(entry.config.socket_path).send(api.system.info()).swarm
            if swarm.cluster:  # only a manager knows it
                ports.add(swarm.cluster.data_path_port)
    if ports and ports.isdisjoint(step.ports):
        yield f"The swarm's data path port is {min(ports)}/udp, so the fault does not hit its VXLAN."


def _no_target_warnings(
    entries: list[NodeEntry], step: FaultStep, node_injections: Sequence[tuple[str, FaultInjectionRequest]]
) -> Iterator[str]:
    """Yield a warning if a fault targets a stopped container, or cuts off nodes that run no containers.

    These cases are not errors, because the fault also applies to containers that start later.
    """
    if not {Plane.DATA, Plane.CONTAINERS} & {*node_injections[0][1].scope.planes}:
        return
    named = dict.fromkeys((*step.containers, *step.to))
    cut = node_groups_of(step) if isinstance(step, PartitionStep) and not named else []
    asked = {node for side in cut for node in side}
    running = {
        entry.config.name: list_node_containers(entry)
        for entry in entries
        if named or entry.config.name in asked
    }
    if named and None not in running.values():
        names = {
            name
            for listed in running.values()
            for container in listed or ()
            for name in (container.name, *task_and_service_names(container))
        }
        yield from (
            f'"{name}" does not run: the fault acts when it does.' for name in named if name not in names
        )
    for side in cut:
        if all(running.get(node) == [] for node in side):
            yield f"No container runs on {' or '.join(side)}, so none there notices the fault yet."
