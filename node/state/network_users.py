"""Checks whether a network is in use, and so cannot be removed."""

from collections.abc import Iterable

from ..errors import Forbidden, InvalidParameter
from ..model.ids import short
from ..model.network import EndpointRecord, NetworkRecord
from . import swarm_errors
from .view import View

TASK_ID_LENGTH = 25


def check_network_unused(view: View, network: NetworkRecord, local: Iterable[EndpointRecord] = ()) -> None:
    """Raise InvalidParameter or Forbidden if a service, task or container uses the network.

    Tasks that are stopping do not count, because `docker stack rm` removes services and their networks
    together. Each node tears the network down when its last container there stops. ``local`` lists further
    endpoints of the network, which are not in ``view``.
    """
    for service in view.services.by_id.values():
        if network.ingress and service.spec.has_ingress_port:
            raise swarm_errors.failed_precondition_error(
                f"ingress network cannot be removed because service {service.id} depends on it"
            )
        if any(attachment.target == network.id for attachment in service.spec.task_template.networks):
            raise _in_use_error(network, f"service {service.id}")
    endpoints = [e for e in (*view.network_endpoints(network.id).values(), *local) if not e.is_balancer]
    for endpoint in endpoints:
        if endpoint.task and not _is_task_stopping(view, endpoint):
            raise _in_use_error(network, f"task {endpoint.task}")
    if active := [endpoint for endpoint in endpoints if not endpoint.task]:
        if network.scope == "swarm":  # Docker has a hidden task for each attached container
            raise _in_use_error(network, f"task {active[0].id[:TASK_ID_LENGTH]}")
        names = ", ".join(f'name:"{endpoint.name}" id:"{short(endpoint.id)}"' for endpoint in active)
        raise Forbidden(
            f"error while removing network: network {network.name} has active endpoints ({names})"
        )


def _in_use_error(network: NetworkRecord, user: str) -> InvalidParameter:
    return swarm_errors.failed_precondition_error(f"network {network.id} is in use by {user}")


def _is_task_stopping(view: View, endpoint: EndpointRecord) -> bool:
    """Return whether an endpoint's task is deleted, was told to stop, or belongs to a removed service."""
    task = view.services.tasks.get(endpoint.task)
    return task is None or task.service not in view.services.by_id or not task.is_wanted
