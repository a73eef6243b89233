"""Describes the containers of the generated cases, and the routes between them."""

from dataclasses import dataclass
from itertools import permutations, product
from typing import NamedTuple

HOSTS = ("node-1", "node-2", "node-3")
SERVICE = "svc"
"""It has one task."""
GLOBAL_SERVICE = "all"
GLOBAL_TASKS = {f"{GLOBAL_SERVICE}.{host}": host for host in HOSTS}
ON_HOST_NETWORK = {"elk": "node-1", "fox": "node-2"}
HOST_OF = {"ant": "node-1", "bee": "node-2", "cat": "node-3", "dog": "node-1", SERVICE: "node-3"}
HOST_OF |= GLOBAL_TASKS | ON_HOST_NETWORK
CONTAINERS = ("ant", "bee", "cat", "dog")
"""The plain containers that are in every network."""
PORT = 7000
PUBLISHED = {"ant": 8001, "bee": 8002, "cat": 8003, "dog": 8004, SERVICE: 9000, GLOBAL_SERVICE: 9001}
NETWORK_OF = {
    "bridge": "local",
    "overlay": "plain",
    "encrypted": "sealed",
    "macvlan": "wire",
    "service": "plain",
}
WAYS = (*NETWORK_OF, "published", "mesh")


def owner_of(container: str) -> str:
    """Return the service of a task, or the name of a plain container."""
    return container.partition(".")[0]


class Leg(NamedTuple):
    """The part of a route between two hosts."""

    source: str
    destination: str
    plane: str
    network: str


@dataclass(frozen=True)
class Route:
    """How a client addresses a server. ``entry`` is the host whose published port it calls, if any."""

    way: str
    client: str
    server: str
    entry: str = ""

    def __str__(self) -> str:
        return f"{self.client} -> {self.server} ({' at '.join(filter(None, (self.way, self.entry)))})"

    @property
    def port(self) -> int:
        """The port that the client calls."""
        return PUBLISHED[owner_of(self.server)] if self.entry else PORT

    @property
    def hosts(self) -> set[str]:
        return {HOST_OF[self.client], HOST_OF[self.server], self.entry} - {""}

    @property
    def legs(self) -> list[Leg]:
        first, last = HOST_OF[self.client], HOST_OF[self.server]
        if self.entry:
            legs = [Leg(first, self.entry, "cable", "lan"), Leg(self.entry, last, "data", "ingress")]
        elif self.way in ("macvlan", "host"):
            legs = [Leg(first, last, "cable", "lan")]
        else:
            legs = [Leg(first, last, "data", NETWORK_OF[self.way])]
        return [leg for leg in legs if leg.source != leg.destination]

    @property
    def is_proxied(self) -> bool:
        """Whether it leads through docker-proxy."""
        return self.way == "published" and self.entry == HOST_OF[self.client]

    def has_fast_path(self, protocol: str) -> bool:
        """Whether docs/reference/cluster/what-is-real.md promises that the kernel carries it."""
        if self.client in ON_HOST_NETWORK:
            return False
        return self.way in ("bridge", "overlay", "encrypted") or (self.way, protocol) == ("service", "tcp")


def collect_declared_routes(way: str) -> list[Route]:
    pairs = list(permutations(CONTAINERS, 2))
    if way == "bridge":
        return [Route(way, client, server) for client, server in pairs if HOST_OF[client] == HOST_OF[server]]
    if way == "service":
        return [Route(way, client, SERVICE) for client in CONTAINERS]
    if way == "mesh":
        return [Route(way, client, SERVICE, entry) for client in CONTAINERS for entry in HOSTS]
    if way == "published":
        return [Route(way, client, server, HOST_OF[server]) for client, server in pairs]
    return [Route(way, client, server) for client, server in pairs]


def host_network_routes() -> list[Route]:
    """Return the routes that begin or end in a container with `--network host`."""
    pairs = product((*CONTAINERS, *ON_HOST_NETWORK), ON_HOST_NETWORK)
    routes = [Route("host", client, server) for client, server in pairs if client != server]
    for client, host in ON_HOST_NETWORK.items():
        routes += [Route("bridge", client, server) for server in CONTAINERS if HOST_OF[server] == host]
        routes += [
            Route("published", client, server, HOST_OF[server])
            for server in CONTAINERS
            if HOST_OF[server] != host
        ]
        routes += [Route("mesh", client, SERVICE, entry) for entry in HOSTS if entry != host]
    return routes
