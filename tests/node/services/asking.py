"""Requests about services to a node of a simulated world, as the docker command sends them."""

import json
from typing import Any
from urllib.parse import quote

from shoal.engines.simulator.world import World


async def ask(world: World, method: str, path: str, body: object = None, node: str = "node-1") -> Any:
    """The JSON of an answer; None if it has no body."""
    answer = await world.request(node, method, path, body)
    assert answer.status < 400, answer.body
    return json.loads(answer.body) if answer.body else None


async def refused(
    world: World, method: str, path: str, body: object = None, node: str = "node-1"
) -> tuple[int, str]:
    """Status and message of a refusal."""
    answer = await world.request(node, method, path, body)
    assert answer.status >= 400, answer.body
    return answer.status, json.loads(answer.body)["message"]


def service_body(name: str, **more: Any) -> dict[str, Any]:
    """What `docker service create --name NAME nginx` sends. ``more``: further fields."""
    return {
        "Name": name,
        "Labels": {},
        "TaskTemplate": {
            "ContainerSpec": {"Image": "nginx:latest", "Init": False, "DNSConfig": {}},
            "Resources": {"Limits": {}, "Reservations": {}},
            "Placement": {},
            "ForceUpdate": 0,
        },
        "Mode": {"Replicated": {}},
        "EndpointSpec": {"Mode": "vip"},
        **more,
    }


def published(*ports: int, mode: str = "ingress") -> dict[str, Any]:
    """An EndpointSpec that publishes port 80 on these; 0 lets the swarm choose."""
    return {
        "Mode": "vip",
        "Ports": [
            {"Protocol": "tcp", "TargetPort": 80, "PublishedPort": port, "PublishMode": mode}
            for port in ports
        ],
    }


async def create(world: World, name: str, node: str = "node-1", **more: Any) -> str:
    """Create a service; its id."""
    return str((await ask(world, "POST", "/services/create", service_body(name, **more), node))["ID"])


async def update(world: World, term: str, **changes: Any) -> Any:
    """Change fields of a service's spec, as `docker service update` does; the service afterwards."""
    seen = await ask(world, "GET", f"/services/{term}")
    path = f"/services/{seen['ID']}/update?version={seen['Version']['Index']}"
    await ask(world, "POST", path, seen["Spec"] | changes)
    return await ask(world, "GET", f"/services/{term}")


def filters(**wanted: Any) -> str:
    """The parameter for these filters; a line in a name stands for a hyphen."""
    return "filters=" + quote(json.dumps({key.replace("_", "-"): values for key, values in wanted.items()}))
