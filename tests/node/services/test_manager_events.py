"""`docker events` on a manager: what happens to services, nodes, secrets and networks of the swarm."""

from shoal.engines.simulator.world import World
from tests.node.services.asking import ask, create, update
from tests.shoal.engines.simulator.play import overlay, play, settle

SCOPE = "swarm"


def told(world: World, node: str = "node-1") -> list[str]:
    """The swarm's events that a node has told so far, as lines."""
    return [
        f"{event.kind} {event.action} "
        + ", ".join(f"{name}={event.attributes[name]}" for name in sorted(event.attributes))
        for event in world.running_agent(node).events.events_since(0)
        if event.scope == SCOPE and event.attributes.get("name") not in ("ingress", None)
    ]


def test_all_managers_tell_what_happens_to_a_service() -> None:
    async def scenario(world: World) -> None:
        before = len(told(world))
        await overlay(world, "front")
        await ask(world, "POST", "/secrets/create", {"Name": "pw", "Data": "eA=="})
        await create(world, "web", Mode={"Replicated": {"Replicas": 0}})
        await update(world, "web", Mode={"Replicated": {"Replicas": 2}})
        await ask(world, "DELETE", "/services/web")
        await settle(world, 5.0)
        assert told(world)[before:] == [
            "network create name=front, type=overlay",
            "secret create name=pw",
            "service create name=web",
            "service update name=web, replicas.new=2, replicas.old=0",
            "service remove name=web",
        ]
        assert told(world, "node-2")[-5:] == told(world)[-5:]

    play(scenario)


def test_managers_tell_of_nodes_that_change_go_and_return_but_workers_do_not() -> None:
    async def scenario(world: World) -> None:
        node = await ask(world, "GET", "/nodes/node-4")
        path = f"/nodes/{node['ID']}/update?version={node['Version']['Index']}"
        await ask(world, "POST", path, node["Spec"] | {"Availability": "drain"})
        await world.kill_node("node-4")
        await settle(world, 5.0)
        await world.start("node-4")
        await settle(world, 5.0)
        assert told(world)[-3:] == [
            "node update availability.new=drain, availability.old=active, name=node-4",
            "node update name=node-4, state.new=down, state.old=ready",
            "node update name=node-4, state.new=ready, state.old=down",
        ]
        assert told(world, "node-4") == []

    play(scenario, nodes=4)


def test_a_new_leader_is_an_event() -> None:
    async def scenario(world: World) -> None:
        nodes = await ask(world, "GET", "/nodes")
        leader = next(n["Description"]["Hostname"] for n in nodes if n.get("ManagerStatus", {}).get("Leader"))
        other = next(name for name in world.hosts if name != leader)
        await world.kill_node(leader)
        await settle(world, 10.0)
        lines = told(world, other)
        assert f"node update leader.new=false, leader.old=true, name={leader}" in lines
        assert any("leader.new=true" in line and leader not in line for line in lines)

    play(scenario)
