"""Asks for names and services on every host, and compares the answers with the model."""

import asyncio
from collections import Counter
from collections.abc import Collection, Sequence
from itertools import product

from shoal.system.machine import timeouts
from tests.tools.fault_model.cases import SMALL
from tests.tools.fault_model.model import ANSWERED, Active, Exchange, expect
from tests.tools.fault_model.routes import (
    CONTAINERS,
    GLOBAL_SERVICE,
    GLOBAL_TASKS,
    HOST_OF,
    HOSTS,
    SERVICE,
    Route,
)
from tests.tools.fault_model.swarm import ARRIVAL_S, PROTOCOLS, QUIET_S, Swarm

CLIENTS = ("ant", "bee", "cat")
"""One on each host."""
REQUESTS = 6
"""A balancer can share so many equally among one, two or three tasks."""
Dropped = Collection[tuple[str, str]]


def _right_names(client: str, dropped: Dropped) -> dict[str, int]:
    """Return the number of addresses that a container must get for each name."""
    kept = [host for host in HOSTS if (HOST_OF[client], host) not in dropped]
    names = {name: int(HOST_OF[name] in kept) for name in (*CONTAINERS, SERVICE)}
    return names | {GLOBAL_SERVICE: 1, f"tasks.{GLOBAL_SERVICE}": len(kept)}


async def wrong_names(swarm: Swarm, dropped: Dropped) -> list[str]:
    """Resolve all names on every host until they are right, and describe those that stay wrong."""
    right = {client: _right_names(client, dropped) for client in CLIENTS}
    deadline = timeouts.Deadline(ARRIVAL_S)
    while True:
        await swarm.tell({client: list(names) for client, names in right.items()})
        wrong = [
            f"{client} gets {swarm.resolved[client][name]} addresses for {name} instead of {count}"
            for client, names in right.items()
            for name, count in names.items()
            if swarm.resolved[client][name] != count
        ]
        if not wrong or deadline.is_over():
            return wrong
        await asyncio.sleep(timeouts.GAP_S)


async def wrong_shares(swarm: Swarm, faults: Sequence[Active], dropped: Dropped) -> list[str]:
    """Call the global service through each balancer, and describe those that choose the wrong tasks."""
    wrong = []
    for client, way, protocol in product(CLIENTS, ("service", "mesh"), PROTOCOLS):
        home = HOST_OF[client]
        kept = [task for task, host in GLOBAL_TASKS.items() if (home, host) not in dropped]
        routes = [Route(way, client, task, home if way == "mesh" else "") for task in kept]
        right = Counter[str]()
        for route in routes:
            if expect(
                Exchange(route, protocol, SMALL, len(faults), opens=True), faults, dropped
            ).outcomes == {ANSWERED}:
                right[route.server] = REQUESTS // len(kept)
        if (answers := await _count_answers(swarm, routes[0], protocol, right)) != right:
            wrong.append(
                f"{client} ({way}, {protocol}) is answered by {dict(answers)} instead of {dict(right)}"
            )
    return wrong


async def _count_answers(swarm: Swarm, route: Route, protocol: str, awaited: Counter[str]) -> Counter[str]:
    ports = {next(swarm.tags): next(swarm.source_ports) for _ in range(REQUESTS)}
    target = protocol, swarm.address(route), route.port

    def answers() -> Counter[str]:
        return Counter(swarm.seen[tag].receiver for tag in ports if swarm.seen[tag].outcome == ANSWERED)

    await swarm.tell({route.client: [(port, (*target, port), tag, SMALL) for tag, port in ports.items()]})
    await swarm.listen(lambda: answers() >= awaited, ARRIVAL_S)
    if awaited.total() < REQUESTS:
        await swarm.listen(lambda: False, QUIET_S)
    await swarm.tell({route.client: []})
    return answers()
