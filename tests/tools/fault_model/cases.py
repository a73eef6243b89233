"""Draws a case from a seed: routes, one or two faults that aim at the first, and perhaps a restart.

Of ten seeds in a row, two aim at the host network, and one has a long partition.
"""

import random
from functools import partial
from typing import Any, NamedTuple

import msgspec

from tests.tools.fault_model.routes import (
    HOST_OF,
    HOSTS,
    NETWORK_OF,
    PORT,
    WAYS,
    Route,
    collect_declared_routes,
    host_network_routes,
)

SMALL, LARGE, MTU = 40, 1200, 1000
"""In bytes. With any headers, a small message fits the MTU of a fault, and a large one that of a network."""
DELAY_S = 0.02


class Fault(msgspec.Struct, frozen=True, omit_defaults=True, repr_omit_defaults=True):
    """A step of a scenario file, with the same keys."""

    do: str
    on: tuple[str, ...] = ()
    peers: tuple[str, ...] = ()
    groups: tuple[tuple[str, ...], ...] = ()
    one_way: bool = False
    direction: str = "both"
    planes: tuple[str, ...] = ()
    networks: tuple[str, ...] = ()
    containers: tuple[str, ...] = ()
    to: tuple[str, ...] = ()
    protocols: tuple[str, ...] = ()
    ports: tuple[int, ...] = ()
    mode: str = "drop"
    flows: str = "all"
    flap: float = 0
    rate: float = 0
    burst: float = 0
    delay: float = 0
    jitter: float = 0
    hold: float = 0
    bits_per_second: float = 0
    mtu: int = 0

    @property
    def delays_in_kernel(self) -> bool:
        """Whether it is a delay or a bandwidth that the fast path must apply itself."""
        return self.do in ("delay", "bandwidth") and not (
            self.jitter or self.to or self.protocols or self.ports
        )


class Restart(NamedTuple):
    host: str
    is_killed: bool
    is_under_fault: bool
    """Otherwise it comes before the first fault."""


class Case(NamedTuple):
    seed: int
    routes: tuple[Route, ...]
    faults: tuple[Fault, ...]
    heal_order: tuple[int, ...]
    """The indexes of the faults."""
    restart: Restart | None
    is_long: bool = False
    """Whether the faults last until hosts have noticed whom they cannot reach."""

    def __str__(self) -> str:
        events = [*self.faults, *filter(None, [self.restart])]
        return f"seed {self.seed}: " + ", ".join(map(str, events))


EFFECTS: dict[str, list[dict[str, float]]] = {
    "loss": [{"rate": 1}, {"rate": 1}, {"rate": 0.3}, {"rate": 0.3, "burst": 3}],
    "delay": [{"delay": DELAY_S}, {"delay": DELAY_S, "jitter": DELAY_S / 5}],
    "reorder": [{"rate": 1, "hold": DELAY_S}],
    "duplicate": [{"rate": 1}],
    "corrupt": [{"rate": 0.5}],
    "bandwidth": [{"bits_per_second": 4e6}],
    "mtu": [{"mtu": MTU}],
}
KINDS = {**dict.fromkeys(EFFECTS, 1), "partition": 10, "loss": 3, "delay": 2, "port-dead": 0.5}
"""With their weights."""


def drawn(seed: int) -> Case:
    rng = random.Random(f"faults/{seed}")
    if seed % 10 == 0:
        routes = [rng.choice(collect_declared_routes(way)) for way in WAYS]
        faults = _long_faults(rng)
        routes.append(rng.choice(host_network_routes()))
        return Case(seed, tuple(routes), faults, tuple(range(len(faults))), None, is_long=True)
    candidates = host_network_routes() if seed % 5 == 2 else collect_declared_routes(rng.choice(WAYS))
    aim = rng.choice(candidates)
    back = [route for route in candidates if (route.server, route.client) == (aim.client, aim.server)]
    others = [rng.choice(collect_declared_routes(way)) for way in rng.sample(WAYS, 3)]
    faults = tuple(_fault(rng, aim) for _ in range(rng.choice([1, 1, 2])))
    heal_order = tuple(rng.sample(range(len(faults)), len(faults)))
    restart = None
    if rng.random() < 0.08:
        restart = Restart(rng.choice(sorted(aim.hosts)), rng.random() < 0.5, rng.random() < 0.4)
    return Case(seed, tuple(dict.fromkeys([aim, *back, *others])), faults, heal_order, restart)


def _long_faults(rng: random.Random) -> tuple[Fault, ...]:
    near, far, third = ((host,) for host in rng.sample(HOSTS, 3))
    side, rest = rng.sample([near, far + third], 2)
    cut = partial(Fault, "partition", mode=rng.choice(["drop", "drop", "reject"]))
    link = cut(groups=(near, far), one_way=rng.random() < 0.5)
    unplugged = cut(on=side, peers=rest, planes=("data", "cable", "control", "store"))
    return rng.choice(
        [
            (unplugged,),
            (unplugged,),
            (cut(groups=(side, rest), one_way=rng.random() < 0.5),),
            (cut(on=side, planes=(rng.choice(["data", "control"]),)),),
            (cut(on=side, planes=("store",)),),
            (Fault("loss", on=near, direction=_direction(rng), rate=1),),
            (link,),
            (link, cut(groups=(third, near), one_way=rng.random() < 0.5)),
            (link, cut(planes=("store",))),
        ]
    )


def _fault(rng: random.Random, aim: Route) -> Fault:
    (kind,) = rng.choices(list(KINDS), list(KINDS.values()))
    mode = rng.choice(["drop", "drop", "reject"])
    flows = rng.choice(["all", "all", "all", "established", "established", "new", "new", "payload"])
    if kind == "port-dead":
        return Fault(kind, on=(aim.entry or rng.choice(HOSTS),), mode=mode)
    if kind == "partition" and aim.entry and rng.random() < 0.15:
        return Fault(kind, on=(aim.entry,), planes=("ports",), mode=mode, flows=flows)
    is_of_hosts = rng.random() < (0.7 if aim.legs else 0.2)
    scope = _of_hosts(rng, aim, has_groups=kind == "partition") if is_of_hosts else _of_containers(rng, aim)
    if kind != "partition":
        return Fault(kind, **scope, **rng.choice(EFFECTS[kind]))
    if not is_of_hosts and flows != "all":
        scope["protocols"] = ("tcp",)
    elif "protocols" in scope and flows != "all":
        scope["planes"] = ("data",)
    # A case ends within the first cut of a flapping partition.
    return Fault(kind, **scope, mode=mode, flows=flows, flap=rng.choice([0, 0, 0, 1000]))


def _direction(rng: random.Random) -> str:
    return rng.choice(["both", "both", "outgoing", "incoming"])


def _of_hosts(rng: random.Random, aim: Route, *, has_groups: bool) -> dict[str, Any]:
    near, far = rng.sample(rng.choice(aim.legs)[:2] if aim.legs else HOSTS, 2)
    (third,) = set(HOSTS) - {near, far}
    if has_groups and rng.random() < 0.6:
        groups = rng.choice([((near,), (far,)), ((near,), (far, third)), ((near, third), (far,))])
        ends = {"groups": groups, "one_way": rng.random() < 0.5}
    else:
        hosts = rng.choice([{}, {"on": (near,)}, {"on": (near, far)}, {"on": (near,), "peers": (far,)}])
        ends = {**hosts, "direction": _direction(rng)}
    filters = [
        {"planes": ("data",)},
        {"planes": ("cable",)},
        {"networks": (rng.choice(["plain", "sealed", "ingress"]),)},
        {"protocols": ("udp",), "ports": (4789,)},
        {"protocols": ("esp",)},
    ]
    return ends | rng.choice([{}, rng.choice(filters)])


def _of_containers(rng: random.Random, aim: Route) -> dict[str, Any]:
    near, far = rng.sample([aim.client, aim.server], 2)
    between = {"containers": (near,), "to": (far,)}
    everybody = rng.choice([{}, {"on": (HOST_OF[near],)}]) | {"planes": ("containers",)}
    ends = rng.choice([between, between, {"containers": (near,)}, everybody])
    filters = [{"protocols": ("tcp",)}, {"protocols": ("udp",)}, {"ports": (rng.choice([PORT, aim.port]),)}]
    if aim.way in ("overlay", "encrypted", "macvlan", "service"):
        filters.append({"networks": (NETWORK_OF[aim.way],)})
    return ends | {"direction": _direction(rng)} | rng.choice([{}, rng.choice(filters)])
