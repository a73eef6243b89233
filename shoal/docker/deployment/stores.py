"""Describes what the deployment has prepared for the ready clients of a workload."""

from collections import Counter
from collections.abc import Mapping
from dataclasses import dataclass, field

from msgspec.structs import replace

from shoal.databases.credentials import Login
from shoal.scenario.results.stores import DataPlace
from shoal.scenario.schema.background import ScenarioTraffic


@dataclass(frozen=True, slots=True)
class Member:
    """A server that has a workload's store."""

    port: int
    login: Login
    places: tuple[DataPlace, ...] = ()
    """The folders in which it keeps its data."""
    settings: Mapping[str, str] = field(default_factory=dict)
    """Those that decide whether it can lose a write, and how long a failover takes."""


@dataclass(frozen=True, slots=True)
class WorkloadStore:
    """The table, collection, stream or prefix of keys that belongs to one workload."""

    spec: ScenarioTraffic
    """The workload, reduced to the keys that the deployment reads."""
    name: str
    logins: Mapping[str, Login]
    """By the container of the clients."""
    ports: Mapping[str, int] = field(default_factory=dict)
    """The server's port, by the container of the clients."""
    shards: tuple[str, ...] = ()
    """For each shard, a tag that puts a key there; empty if the system spreads the keys itself."""
    members: Mapping[str, Member] = field(default_factory=dict)
    """By container. Proxies and coordinators are no members."""
    sent: Counter[tuple[int, int]] = field(default_factory=Counter, compare=False, repr=False)
    """How often the clients have tried to write each key and value. The store is new, so it has no others."""
    refused_write: str = ""
    """What an HTTP store has answered to a write, if it has confirmed none during its preparation."""

    def spec_of_clients(self, container: str) -> ScenarioTraffic:
        """Return the workload with the port that the clients in a container use."""
        return replace(self.spec, port=self.ports.get(container, self.spec.port))

    def is_behind_proxy(self, container: str) -> bool:
        """Return whether each connection of the clients in a container may reach another member."""
        return (self.spec.to or container) not in self.members and bool(self.members or self.spec.to)
