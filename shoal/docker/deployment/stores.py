"""Describes what the deployment has prepared for the ready clients of a workload."""

from collections import Counter
from collections.abc import Collection, Mapping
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
    """By the workload's route."""
    ports: Mapping[str, int] = field(default_factory=dict)
    """The server's port, by the workload's route."""
    shards: tuple[str, ...] = ()
    """For each shard, a tag that puts a key there; empty if the system spreads the keys itself."""
    members: Mapping[str, Member] = field(default_factory=dict)
    """By container. Proxies and coordinators are no members."""
    sent: Counter[tuple[int, int]] = field(default_factory=Counter, compare=False, repr=False)
    """How often the clients have tried to write each key and value. The store is new, so it has no others."""
    refused_write: str = ""
    """What an HTTP store has answered to a write, if it has confirmed none during its preparation."""

    def spec_of_clients(self, route: str) -> ScenarioTraffic:
        """Return the workload with the server and the port that the clients on a route use."""
        spec = self.spec.towards(route) if self.spec.fails_over else self.spec
        return replace(spec, port=self.ports.get(route, spec.port))

    def is_behind_proxy(self, route: str, containers: Collection[str]) -> bool:
        """Return whether each connection on a route may reach another member."""
        if self.spec.fails_over:  # an alias or an address in a list is taken for that of one member
            return route in containers and route not in self.members and bool(self.members)
        return (self.spec.target or route) not in self.members and bool(self.members or self.spec.to)
