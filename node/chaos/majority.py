"""Decides which hosts a partition leaves with a majority of the managers.

etcd stands for the managers' Raft, so these rules are those of a Docker swarm:

* Two hosts reach each other if packets pass in both directions.
* A manager that reaches more than half of the managers, itself included, can lead.
* A host has a majority if it is such a manager, or reaches one. Workers pass nothing on.

Shoal adds one rule: between two sites, the way may lead through a host of a third site.
"""

from collections.abc import Collection, Iterable, Mapping
from dataclasses import dataclass, field

from .faults import Cut


@dataclass(frozen=True, slots=True)
class SwarmLayout:
    """The hosts of a swarm, as far as a majority depends on them."""

    managers: Collection[str]
    sites: Mapping[str, str] = field(default_factory=dict)
    """The site of each host; empty without sites."""
    dead: Collection[str] = ()
    """These hosts neither vote nor pass anything on."""


def hosts_without_majority(hosts: Iterable[str], cuts: Iterable[Cut], layout: SwarmLayout) -> list[str]:
    """Return those of ``hosts`` that reach no manager which can lead."""
    sides = [(frozenset(cut.hosts), frozenset(cut.peers)) for cut in cuts]
    relays = {host: site for host, site in layout.sites.items() if host not in layout.dead}
    living = [manager for manager in layout.managers if manager not in layout.dead]

    def is_cut_at(host: str, peer: str) -> bool:
        return any(host in near and (peer in far or not far) for near, far in sides)

    def is_linked(one: str, other: str) -> bool:
        return one == other or not (is_cut_at(one, other) or is_cut_at(other, one))

    def reaches(one: str, other: str) -> bool:
        if is_linked(one, other):
            return True
        ends = {layout.sites.get(one), layout.sites.get(other)}
        return len(ends) == 2 and any(
            site not in ends and is_linked(one, relay) and is_linked(relay, other)
            for relay, site in relays.items()
        )

    def can_lead(manager: str) -> bool:
        return 2 * sum(reaches(manager, voter) for voter in living) > len(layout.managers)

    return [
        host for host in hosts if not any(reaches(host, manager) and can_lead(manager) for manager in living)
    ]
