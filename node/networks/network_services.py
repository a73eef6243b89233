"""Lists the services in a network, for `docker network inspect --verbose`."""

from collections.abc import Sequence
from typing import NamedTuple

from ..model.network import EndpointRecord, NetworkRecord
from ..model.service import ServiceRecord
from ..state.view import View
from ..swarm.reachability import PeerReachability


class ServiceInNetwork(NamedTuple):
    """A service in one network: its virtual address there, and the endpoints of its running tasks."""

    service: ServiceRecord | None
    """None stands for the containers that belong to no service."""
    address: str
    """The virtual address, without prefix length; "" if it has none."""
    tasks: Sequence[tuple[EndpointRecord, str]]
    """Endpoints, and the LAN addresses of their nodes."""


def list_services_in_network(
    view: View, network: NetworkRecord, peers: PeerReachability
) -> Sequence[ServiceInNetwork]:
    """Return the services that have running tasks in a network, sorted by name.

    If the network also has containers that belong to no service, one extra entry for them comes first.
    """
    found: dict[str, list[tuple[EndpointRecord, str]]] = {}
    plain: list[tuple[EndpointRecord, str]] = []
    for endpoint in view.network_endpoints(network.id).values():
        task, member = view.services.tasks.get(endpoint.task), peers.usable_member(endpoint.node)
        if task is not None and member is not None and view.services.task_status(task).state == "running":
            found.setdefault(task.service, []).append((endpoint, member.lan_address))
        elif member is not None and not endpoint.task and not endpoint.is_balancer:
            plain.append((endpoint, member.lan_address))
    services = [view.services.by_id[identity] for identity in found if identity in view.services.by_id]
    others = [ServiceInNetwork(None, "", sorted(plain, key=lambda task: task[0].name))] if plain else []
    return others + [
        ServiceInNetwork(
            service,
            service.virtual_addresses.get(network.id, "").partition("/")[0],
            sorted(found[service.id], key=lambda task: task[0].name),
        )
        for service in sorted(services, key=lambda service: service.spec.name)
    ]
