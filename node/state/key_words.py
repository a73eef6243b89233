"""Puts the keys and records of a store into words for a trace, with names in place of ids.

Only the fields that are named here leave the host. So no environment, token, key or data of a secret does.
"""

from collections.abc import Iterable

from ..model.container import ContainerRecord
from ..model.encryption import KeyRing
from ..model.join_token import JoinTokens
from ..model.member import Member, NodeRecord
from ..model.network import EndpointRecord, NetworkRecord
from ..model.service import (
    ConfigRecord,
    LeaderRecord,
    SecretKeyRecord,
    SecretRecord,
    ServiceRecord,
    TaskRecord,
    TaskStatusRecord,
)
from ..model.swarm import SwarmRecord
from ..model.times import NEVER
from . import keys
from .records import Record
from .view import View

MASK = "***"


class KeyWords:
    """Finds names in a view, and in the ``records`` that a change adds to it or removes from it."""

    def __init__(self, view: View, records: Iterable[Record] = ()) -> None:
        self._view = view
        self._records = {record.id: record for record in records if hasattr(record, "id")}

    def label(self, key: str) -> str:
        """Return a key without the root, with <name> for each id."""
        folder, *parts = key.removeprefix(keys.ROOT).split("/")
        named = [f"<{name}>" if (name := self.name_of(part)) else part for part in parts]
        return "/".join([folder, *named])

    def name_of(self, identity: str) -> str:
        """Return the name of the object with this id, or ""."""
        match self._records.get(identity) or self._find(identity):
            case ServiceRecord(spec=spec):
                return spec.name
            case TaskRecord() as task:
                return task.name
            case record:
                return str(getattr(record, "name", ""))

    def _find(self, identity: str) -> object:
        view, services = self._view, self._view.services
        tables = view.networks, view.containers, services.by_id, services.tasks, services.secrets
        for table in (*tables, services.configs):
            if identity in table:
                return table[identity]
        for network in view.networks:
            if identity in view.network_endpoints(network):
                return view.network_endpoints(network)[identity]
        return next((node for node in view.nodes.values() if node.id == identity), None)

    def describe(self, key: str, content: Record | str) -> str:
        """Say what a value holds; "" if that means nothing to a user."""
        match content:
            case EndpointRecord():
                addresses = [*content.addresses, *([f"MAC {content.mac}"] if content.mac else [])]
                return ", ".join(
                    [f"{'the balancer' if content.is_balancer else 'lives'} on {content.node}", *addresses]
                )
            case NetworkRecord():
                subnets = [subnet.subnet for subnet in content.used_subnets]
                return ", ".join([content.driver, *subnets, *(f"VNI {vni}" for vni in content.vnis)])
            case ServiceRecord():
                return self._describe_service(content)
            case TaskRecord():
                where = f"on {self.name_of(content.node) or content.node}" if content.node else "no host yet"
                is_delayed = content.desired == "ready" and content.run_after != NEVER
                return (
                    f"{where}, desired state: {content.desired}" + ", during the restart delay" * is_delayed
                )
            case TaskStatusRecord(status=status):
                return status.state
            case Member():
                return f"{content.name} is alive; the key lasts as long as its lease"
            case NodeRecord():
                return f"{content.role}, {content.availability}"
            case LeaderRecord():
                return f"{self.name_of(content.node) or content.node} leads the swarm"
            case SecretRecord() | ConfigRecord():
                return f"data {MASK}"
            case SecretKeyRecord() | KeyRing() | JoinTokens():
                return MASK
            case SwarmRecord():
                return "the swarm's settings"
            case ContainerRecord():
                return content.state.status
            case str() if key.startswith(keys.ADDRESSES):
                return "takes the address, only if it is free"
        return ""

    def _describe_service(self, service: ServiceRecord) -> str:
        replicated = service.spec.mode.replicated
        parts = [service.scheduling_mode if replicated is None else f"replicas: {replicated.replicas}"]
        for network, address in service.virtual_addresses.items():
            parts.append(f"virtual IP {address.partition('/')[0]} in {self.name_of(network) or network}")
        parts += [f"port {port.published_port}" for port in service.ports if port.published_port]
        if service.update is not None:
            parts.append(f"update {service.update.state}")
        return ", ".join(parts)
