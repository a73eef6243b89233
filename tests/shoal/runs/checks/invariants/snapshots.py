"""A small healthy swarm as invariants see it, made by hand: two nodes, one overlay, two containers."""

from shoal.node.state import keys
from shoal.testbed.snapshot import (
    EndpointSnapshot,
    ForwardingTablesSnapshot,
    NetworkSnapshot,
    NodeSnapshot,
    SwarmSnapshot,
)

WEB = NetworkSnapshot(
    id="n1",
    name="web",
    driver="overlay",
    scope="swarm",
    vnis=(4097,),
    subnets=("10.0.1.0/24",),
    reserved=("10.0.1.1",),
)
MACS = {"e1": "02:42:0a:00:01:02", "e2": "02:42:0a:00:01:03"}
UNDERLAY = {"node-1": "10.99.0.2", "node-2": "10.99.0.3"}
FIRST = EndpointSnapshot(
    id="e1", network="n1", node="node-1", name="web", address="10.0.1.2", mac=MACS["e1"], names=("web",),
    container="c1",
)  # fmt: skip
SECOND = EndpointSnapshot(
    id="e2", network="n1", node="node-2", name="app", address="10.0.1.3", mac=MACS["e2"], names=("app",),
    container="c2",
)  # fmt: skip
KEYS = {
    keys.NETWORKS + "n1": 2,
    keys.endpoint("n1", "e1"): 3,
    keys.address("n1", "10.0.1.2"): 3,
    keys.endpoint("n1", "e2"): 4,
    keys.address("n1", "10.0.1.3"): 4,
    keys.LAST_ADDRESS + "n1": 4,
}


def node(mine: EndpointSnapshot, other: EndpointSnapshot, **changes: object) -> NodeSnapshot:
    """A node on which one endpoint stands, and which knows the other."""
    fields: dict[str, object] = {
        "name": mine.node,
        "underlay_address": UNDERLAY[mine.node],
        "revision": 4,
        "connected": True,
        "tables": (tables(mine, other),),
        "names": {"n1": {"web": ("10.0.1.2",), "app": ("10.0.1.3",)}},
        "running": (mine.container,),
        "endpoints": (mine,),
        "ports": (("tcp", 8080),),
        "published": (("tcp", 8080),),
        "keys": dict(KEYS),
    }
    return NodeSnapshot(**(fields | changes))  # type: ignore[arg-type]


def tables(mine: EndpointSnapshot, other: EndpointSnapshot, **changes: object) -> ForwardingTablesSnapshot:
    """What the node of ``mine`` forwards by in the network."""
    fields: dict[str, object] = {
        "network": "web",
        "vni": 4097,
        "local": (mine.mac,),
        "remote": {other.mac: UNDERLAY[other.node]},
        "neighbors": {other.address: other.mac},
    }
    return ForwardingTablesSnapshot(**(fields | changes))  # type: ignore[arg-type]


def moment(at: float = 0.0, **changes: object) -> SwarmSnapshot:
    """The whole swarm; node-1 first."""
    fields: dict[str, object] = {
        "at": at,
        "revision": 4,
        "members": ("node-1", "node-2"),
        "networks": (WEB,),
        "endpoints": (FIRST, SECOND),
        "addresses": {("n1", "10.0.1.1"): "gateway", ("n1", "10.0.1.2"): "e1", ("n1", "10.0.1.3"): "e2"},
        "nodes": {"node-1": node(FIRST, SECOND), "node-2": node(SECOND, FIRST)},
        "keys": dict(KEYS),
        "leases": (1, 2),
    }
    return SwarmSnapshot(**(fields | changes))  # type: ignore[arg-type]


def with_node(at: float = 0.0, **changes: object) -> SwarmSnapshot:
    """The same, but node-1 is different."""
    return moment(at, nodes={"node-1": node(FIRST, SECOND, **changes), "node-2": node(SECOND, FIRST)})
