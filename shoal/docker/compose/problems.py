"""Validates that a Compose project can start on the hosts to which a scenario assigns its services."""

import graphlib
import itertools
from collections.abc import Iterator, Mapping
from typing import Any

from msgspec.structs import replace

from shoal.docker.compose import deploy
from shoal.docker.compose.binds import binds_of, binds_of_data_folders
from shoal.docker.compose.names import CLIENT, link_aliases, run_name
from shoal.docker.compose.networks import (
    UNUSABLE_ADDRESSES,
    fixed_addresses,
    networks_of,
    parse_subnet,
    subnets_overlap,
)
from shoal.docker.compose.placed import ComposeProjectOnHosts, as_host_tuple, replica_names
from shoal.docker.compose.ties import same_host_dependencies
from shoal.node.errors import NodeError
from shoal.node.model.network import NetworkSpec, Subnet
from shoal.node.networks.validate_network import validate_network
from shoal.scenario.schema.containers import ScenarioNetwork
from shoal.scenario.schema.model import Scenario
from shoal.scenario.schema.replicas import expand_replica_patterns, expand_replicas_in_step
from shoal.scenario.validation import data_folders
from shoal.scenario.validation.problems import Problem, problems

NO_IPV6_ON_OVERLAYS = (
    "the network {} has enable_ipv6 and is an overlay, where IPv6 does not work, as in Docker: "
    "place all services on one host, or remove enable_ipv6"
)
DRIVERS = ("bridge", "overlay", "macvlan", "ipvlan")
ANY_ADDRESS = "0.0.0.0"  # noqa: S104 - only compared


def project_problems(project: ComposeProjectOnHosts, scenario: Scenario) -> Iterator[Problem]:
    """Validate a scenario and its Compose project. Yield (path in the scenario, message) per error."""
    try:
        first = next(_placement_problems(project), None)
    except graphlib.CycleError as error:
        first = ("compose",), f"these services each need the other to start: {', '.join(error.args[1][1:])}"
    if first:
        yield first
        return  # all else depends on the hosts
    for reason in (
        *_network_problems(project, scenario),
        *_name_clashes(project),
    ):
        yield ("compose",), reason
    for reason in (*_colocation_problems(project), *_port_clashes(project)):
        yield ("place" if project.place else "compose",), reason
    for name in project.services_in_dependency_order:
        if name in scenario.containers:
            yield ("containers", name), "the project has a service of this name"
    yield from data_folders.service_data_folder_problems(project.services_in_dependency_order, project.data)
    yield from _validate_with_project_containers(project, scenario)


def _validate_with_project_containers(
    project: ComposeProjectOnHosts, scenario: Scenario
) -> Iterator[Problem]:
    """Validate a scenario with its Compose project's containers added. Yield (path, message) per error."""
    replicas = replica_names(project)
    whole = project.add_networks_and_client_container(expand_replica_patterns(scenario, replicas))
    own = {
        name: replace(container, image="host")  # with the default image, it would count as a stub program
        for service in project.services_in_dependency_order
        for name, container in project.containers_of(service).items()
    }
    whole = replace(
        whole,
        compose="",
        finding=None,
        variables={},
        place={},
        restart_on_failure=(),
        data={},
        containers=own | whole.containers,
    )
    in_file = [
        number
        for number, step in enumerate(scenario.timeline)
        for _ in expand_replicas_in_step(step, replicas)
    ]
    for path, reason in problems(whole):
        match path:
            case ("timeline", int(number), *rest):
                yield ("timeline", in_file[number], *rest), reason
            case _:
                yield path, reason


def _placement_problems(project: ComposeProjectOnHosts) -> Iterator[Problem]:
    every = project.services_in_dependency_order
    replicas = {f"{name}-{n + 1}" for name in every for n in range(len(project.hosts_of(name)))}
    for name, nodes in project.place.items():
        if name not in (*every, CLIENT, *replicas):
            known = [replica for service in every for replica in project.containers_of(service) or (service,)]
            yield ("place", name), f'there is no service "{name}": the project has {", ".join(known)}'
        if not nodes or (name not in every and len(as_host_tuple(nodes)) > 1):
            yield ("place", name), f"name {'a' if name in every else 'one'} host for {name}"
        for node in as_host_tuple(nodes):
            if node not in project.nodes:
                yield ("place", name), f'there is no host "{node}" in this scenario'
    for name, service in every.items():
        placed = as_host_tuple(project.place.get(name, ()))
        for reason in deploy.placement_problems(name, service, placed, project.hosts_of(name), project.nodes):
            yield ("place", name) if placed else ("compose",), reason


def _colocation_problems(project: ComposeProjectOnHosts) -> Iterator[str]:
    for name in project.services_in_dependency_order:
        for key, other in same_host_dependencies(project.model, name):
            # Links on the default bridge are only lost on several hosts, which a note says.
            if key != "links" and project.are_on_different_hosts((name, other)):
                yield f"{name} names {other} in {key}: put them on one host"
    for data in binds_of_data_folders(project):
        sharing = dict.fromkeys(
            bind.service for bind in binds_of(project) if bind.source.is_relative_to(data.source)
        )
        if project.are_on_different_hosts(sharing):
            users = " and ".join(sharing)
            yield f"{users} share {data.source}, which `data` makes a host's disk: put them on one host"
    watched = data_folders.data_folder_volumes(project.services_in_dependency_order, project.data)
    for volume in project.shared_volumes():
        if volume in watched:
            users = " and ".join(project.services_mounting_volume(volume))
            yield f"{users} share the volume {volume}, which `data` makes a host's disk: put them on one host"


def _name_clashes(project: ComposeProjectOnHosts) -> Iterator[str]:
    services = project.services_in_dependency_order
    meant = {(key, name): name for name, service in services.items() for key in service.get("networks", ())}
    for key, alias, target in link_aliases(project.model):
        if (other := meant.setdefault((key, alias), target)) != target:
            yield f'"{alias}" means both {other} and {target}: give the link another name'
    for service in services:
        for name in project.containers_of(service):
            if name != service and name in services:
                yield f'"{name}" means both a service and a replica of {service}: rename the service'


def _long_running_services(project: ComposeProjectOnHosts) -> list[str]:
    """Return the long-running services: all except the jobs whose completion another service awaits."""
    waits = [
        item
        for service in project.services_in_dependency_order.values()
        for item in service.get("depends_on", {}).items()
    ]
    ending = {name for name, how in waits if how["condition"] == "service_completed_successfully"}
    return [name for name in project.services_in_dependency_order if name not in ending]


def _port_clashes(project: ComposeProjectOnHosts) -> Iterator[str]:
    taken: dict[tuple[str, str, str], dict[str, str]] = {}
    for service in _long_running_services(project):
        containers = project.containers_of(service).items()
        for (name, container), port in itertools.product(
            containers, _fixed_ports(project.services_in_dependency_order[service])
        ):
            number, address = str(port["published"]), port.get("host_ip") or ANY_ADDRESS
            owners = taken.setdefault((container.on, number, port.get("protocol", "tcp")), {})
            for used, owner in owners.items():
                if owner != name and (used == address or ANY_ADDRESS in (used, address)):
                    yield f"{owner} and {name} both publish port {number} on {container.on}: place them apart"
            owners[address] = name


def _fixed_ports(service: deploy.Service) -> list[Mapping[str, Any]]:
    """Return the port mappings of a Compose service that ask for one specific host port."""
    if "network_mode" in service and service["network_mode"] != "bridge":
        return []
    return [port for port in service.get("ports", ()) if str(port.get("published")).lstrip("0").isdigit()]


def _network_problems(project: ComposeProjectOnHosts, scenario: Scenario) -> Iterator[str]:
    networks = networks_of(project.model, project.hosts_with_containers(scenario)) | scenario.networks
    by_key = {key: networks[run_name(key)] for key in project.model.get("networks", ())}
    for key, network in by_key.items():
        if network.enable_ipv6 and network.driver == "overlay":
            yield NO_IPV6_ON_OVERLAYS.format(key)
        if network.driver not in DRIVERS and run_name(key) not in scenario.networks:
            yield (
                f"the network {key} has the driver {network.driver}, and not {', '.join(DRIVERS)}. "
                f"For a plugin, name it in the scenario: networks: {{{run_name(key)}: {{driver: ...}}}}"
            )
        subnets = tuple(
            Subnet(
                subnet=block.subnet, range=block.range, gateway=block.gateway, auxiliary=block.aux_addresses
            )
            for block in network.subnets
        )
        try:
            validate_network(NetworkSpec(name=key, driver="bridge", subnets=subnets))
        except NodeError as error:
            yield f"the network {key} has an {' '.join(str(error).split())}"
        if network.driver == "bridge" and network.further_subnets:
            yield f"the network {key} has several subnets under ipam.config, but a bridge takes only one"
        if not (network.enable_ipv4 or network.enable_ipv6 or network.driver in ("macvlan", "ipvlan")):
            yield f"the network {key} turns enable_ipv4 off, and so needs enable_ipv6"
        yield from _address_problems(project, key, network)
    blocks = [
        (key, block.range or block.subnet) for key, network in by_key.items() for block in network.subnets
    ]
    for (key, block), (other_key, other) in itertools.combinations(blocks, 2):
        if subnets_overlap(block, other):
            owners = f"network {key}" if key == other_key else f"networks {key} and {other_key}"
            yield f"the subnets of the {owners} overlap: change one"


def _address_problems(project: ComposeProjectOnHosts, key: str, network: ScenarioNetwork) -> Iterator[str]:
    fixed, lasting = fixed_addresses(project.model, key), _long_running_services(project)
    reserved = {address: name for block in network.subnets for name, address in block.aux_addresses.items()}
    owners: dict[str, str] = {}
    for service, address in fixed.items():
        for name in project.containers_of(service):
            if not any(subnets_overlap(address, block.subnet) for block in network.subnets):
                yield (
                    f"{name} has the address {address}, which is in no subnet of the network {key}: give it "
                    f"one under ipam, or in the scenario with networks: {{{run_name(key)}: {{subnet: ...}}}}"
                )
            elif address in reserved:
                yield f"{name} has the address {address}, which is in aux_addresses: {reserved[address]}"
            elif service in lasting and (owner := owners.setdefault(address, name)) != name:
                yield f"{owner} and {name} both have the address {address}: change or remove ipv4_address"
    members = [
        name for name in lasting if key in project.services_in_dependency_order[name].get("networks", ())
    ]
    members += [] if CLIENT in project.services_in_dependency_order else [CLIENT]
    hosts = [host for name in members for host in project.hosts_of(name)]
    needed = len(hosts) + (len({*hosts}) if network.driver == "overlay" else 0)
    blocks = [*filter(None, (parse_subnet(block.subnet) for block in network.subnets))]
    needed += sum(":" not in address for address in reserved)
    if blocks and sum(block.num_addresses - UNUSABLE_ADDRESSES for block in blocks) < needed:
        yield (
            f"the network {key} needs {needed} addresses, with those of `client` and of an overlay's hosts, "
            f"but {' with '.join(map(str, blocks))} has fewer: use a larger subnet, or fewer hosts"
        )
