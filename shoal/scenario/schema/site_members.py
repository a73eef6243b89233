"""Lets steps name a site in place of its hosts.

In a fault between two sides, a site also stands for etcd and the user's machine if they lie there. But in a
partition, etcd stays with the majority of the managers, unless it has a site without hosts.
"""

from collections.abc import Collection, Iterable, Sequence
from typing import Any

from msgspec.structs import replace

from shoal.node.chaos.kinds import BETWEEN_NODES, Flows, Plane
from shoal.node.errors import InvalidParameter
from shoal.node.topology import REAL_MACHINE, Topology
from shoal.scenario.schema import model
from shoal.scenario.schema.fault_steps import EVERYWHERE, PartitionStep
from shoal.scenario.schema.step import FaultStep

ETCD = "the swarm's etcd"
OUTSIDERS = (REAL_MACHINE, ETCD)
"""The members of a site that are no hosts. No host can have these names."""


def site_names(topology: Topology | None) -> tuple[str, ...]:
    """Return the names of a cluster's sites, if it has any."""
    return () if topology is None else tuple(topology.sites)


def hosts_named(names: Sequence[str], topology: Topology | None) -> tuple[str, ...]:
    """Return the names with each site replaced by its hosts. Raises InvalidParameter if none is left."""
    return _members(names, topology.sites if topology else {})


def _members(names: Sequence[str], sites: dict[str, tuple[str, ...]]) -> tuple[str, ...]:
    if sites.keys().isdisjoint(names):
        return tuple(names)
    if members := tuple(dict.fromkeys(member for name in names for member in sites.get(name, (name,)))):
        return members
    raise InvalidParameter(f"the site {names[0]} has no host that this can act on")


def all_others(group: Collection[str], hosts: Iterable[str], topology: Topology | None) -> tuple[str, ...]:
    """Return the rest of the cluster. If the group names a site, whole sites of the rest are named, too."""
    if topology is None or topology.sites.keys().isdisjoint(group):
        return tuple(host for host in hosts if host not in group)
    others: list[str] = []
    for site, members in topology.sites.items():
        if site not in group:
            left = tuple(host for host in members if host not in group)
            others += (site,) if left == members else left
    return tuple(others)


def takes_sites(step: model.AnyStep) -> bool:
    """Return whether a step can name a site in place of hosts."""
    return isinstance(step, FaultStep | model.LifecycleStep | model.DiskStep)


def steps_for_hosts(step: model.AnyStep, topology: Topology | None) -> list[model.AnyStep]:
    """Return the steps that do to a site's hosts what this step does to the site. Raises InvalidParameter.

    A FaultStep keeps its sites until it is injected, so that its description stays short.
    """
    sites = site_names(topology)
    match step:
        case model.LifecycleStep() if step.node in sites and not step.nodes:
            return [replace(step, node="", nodes=hosts_named([step.node], topology))]
        case model.LifecycleStep(nodes=tuple(names)):
            return [replace(step, nodes=hosts_named(names, topology))]
        case model.DiskStep() if step.node in sites:
            return [replace(step, node=host) for host in hosts_named([step.node], topology)]
    return [step]


def with_site_members[AnyFault: FaultStep](step: AnyFault, topology: Topology | None) -> AnyFault:
    """Return a fault with the members of each site in place of its name. Raises InvalidParameter.

    A host that the fault names by itself is left out of its site, so it can be cut off from that site.
    """
    groups = step.groups if isinstance(step, PartitionStep) else ()
    named = {name for side in (step.on, step.peers, *groups) for name in side}
    if topology is None or named.isdisjoint(topology.sites):
        return step
    peers = step.peers or (all_others(step.on, (), topology) if _cuts_off_from_all_others(step) else ())
    outsiders = _outsiders_hit_by(step, topology) if peers or groups else {}
    members = {
        site: (
            *(host for host in hosts if host not in named),
            *(name for name, home in outsiders.items() if home == site),
        )
        for site, hosts in topology.sites.items()
    }
    changes: dict[str, Any] = {"on": _members(step.on, members), "peers": _members(peers, members)}
    if groups:
        changes["groups"] = tuple(_members(group, members) for group in groups)
    return replace(step, **changes)


def _cuts_off_from_all_others(step: FaultStep) -> bool:
    """Return whether a step is a partition with only one side, within which traffic must go on."""
    if not isinstance(step, PartitionStep) or step.groups or step.shape or step.containers or step.to:
        return False
    return not {*BETWEEN_NODES, Plane.CONTAINERS}.isdisjoint(step.planes or step.default_planes())


def _outsiders_hit_by(step: FaultStep, topology: Topology) -> dict[str, str]:
    """Return the site of each of OUTSIDERS whose traffic this kind of fault can hit."""
    is_narrowed = step.planes not in ((), EVERYWHERE) or step.networks or step.selects_packets
    if is_narrowed or Plane.CABLE not in step.default_planes():
        return {}
    tracks_flows = isinstance(step, PartitionStep) and step.flows is not Flows.ALL
    follows_majority = isinstance(step, PartitionStep) and step.follows_majority
    is_with_managers = follows_majority and bool(topology.sites[topology.store_site])
    if tracks_flows or is_with_managers or Plane.STORE not in step.to_impairment().planes:
        return {REAL_MACHINE: topology.machine_site}
    return {REAL_MACHINE: topology.machine_site, ETCD: topology.store_site}


def describe_outsiders(sides: Iterable[Sequence[str]], topology: Topology | None) -> str:
    """Say on which of a fault's sides etcd and the user's machine are; "" if on none."""
    members = {name for side in sides for name in side}
    by_site: dict[str, list[str]] = {}
    if topology is not None:
        for name, site in ((REAL_MACHINE, topology.machine_site), (ETCD, topology.store_site)):
            if name in members:
                by_site.setdefault(site, []).append(name)
    return ", and ".join(
        f"{' and '.join(names)} {'are' if names[1:] else 'is'} on the side of {site}"
        for site, names in by_site.items()
    )
